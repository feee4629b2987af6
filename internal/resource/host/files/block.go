package files

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Block is a group of managed lines in a text file that belongs to the user, such as /etc/hosts. The lines are enclosed
// in two marker comments, and the rest of the file is left unchanged.
type Block struct {
	Path string `json:"path"`
	// Name distinguishes the blocks in a file: "# BEGIN kubewright NAME".
	Name string `json:"name"`
	// Text is the content between the markers.
	Text string `json:"text"`
	// Last keeps the block at the end of the file, for formats in which later lines take precedence.
	Last bool `json:"last,omitempty"`
	// Once is an optional endpoint that must respond before the block is written.
	Once *systemd.HTTPAnswers `json:"once,omitempty"`
}

// HostsBlocks returns b as a block in /etc/hosts and as a block in the template from which cloud-init regenerates that
// file at each boot. template is the template's path, or "" if cloud-init does not manage /etc/hosts.
func HostsBlocks(b Block, template string) []resource.Resource {
	b.Path = "/etc/hosts"
	if template == "" {
		return []resource.Resource{b}
	}
	return []resource.Resource{b, Block{Path: template, Name: b.Name, Text: b.Text}}
}

const (
	// onceTimeout is how long a block waits for its Once endpoint. An API server may be starting in the same run.
	onceTimeout = 2 * time.Minute
	// oncePause is the delay between two probes of the Once endpoint.
	oncePause = 200 * time.Millisecond
)

// ID identifies the block by the file's path and the block's name.
func (b Block) ID() resource.ID { return resource.ID{Kind: "block", Name: b.Path + " " + b.Name} }

// Prefixes of the marker lines around a block. The block's name follows the prefix.
const (
	BlockBegin = "# BEGIN kubewright "
	BlockEnd   = "# END kubewright "
)

func (b Block) begin() string { return BlockBegin + b.Name + "\n" }

func (b Block) end() string { return BlockEnd + b.Name + "\n" }

// withMarkers returns the block's text including the marker lines.
func (b Block) withMarkers() string {
	text := b.Text
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	return b.begin() + text + b.end()
}

// cut splits text around the block, which includes its marker lines. If text has no such block, all of it is in before.
// If several blocks have the same name, cut returns the first and removes the others from after. It fails if a marker
// lacks its counterpart.
func (b Block) cut(text string) (before, block, after string, err error) {
	start := lineIndex(text, b.begin())
	if start < 0 {
		if lineIndex(text, b.end()) >= 0 {
			err = b.damaged(b.end(), b.begin())
		}
		return text, "", "", err
	}

	length := lineIndex(text[start:], b.end())
	if length < 0 {
		return text, "", "", b.damaged(b.begin(), b.end())
	}
	stop := min(start+length+len(b.end()), len(text)) // the file may lack a final newline
	before = text[:start]
	block = text[start:stop]

	// Cut the rest too, and drop the duplicate block if it has one.
	beforeNext, _, afterNext, err := b.cut(text[stop:])
	return before, block, beforeNext + afterNext, err
}

func (b Block) damaged(has, lacks string) error {
	return resource.BlockedError{
		Reason: fmt.Sprintf("%s contains the line %q but not %q; restore the missing line, or remove the rest of the block",
			b.Path, strings.TrimSpace(has), strings.TrimSpace(lacks))}
}

// lineIndex returns the offset of line in text, or -1. line ends in a newline, which the last line of text may lack.
func lineIndex(text, line string) int {
	for at := 0; at < len(text); {
		length := strings.IndexByte(text[at:], '\n') + 1
		if length == 0 {
			length = len(text) - at
		}
		if strings.TrimSuffix(text[at:at+length], "\n")+"\n" == line {
			return at
		}
		at += length
	}
	return -1
}

// insertInto returns text with the block replaced or, if text has no such block, appended.
func (b Block) insertInto(text string) (string, error) {
	before, block, after, err := b.cut(text)
	if err != nil {
		return "", err
	}

	if b.Last { // drop the block from its place, so that it is appended
		before += after
		block = ""
		after = ""
	}
	// An appended block must start on a line of its own.
	if block == "" && before != "" && !strings.HasSuffix(before, "\n") {
		before += "\n"
	}
	return before + b.withMarkers() + after, nil
}

// Observe records the "digest" of the block. For Undo, it also records whether the "file" exists, and whether its "last
// line" lacks a newline.
func (b Block) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	f, err := ReadText(env, b.Path)
	if err != nil {
		return resource.Observed{}, err
	}
	before, block, after, err := b.cut(f.Text)
	if err != nil {
		return resource.Observed{State: resource.Present, Blocked: err.Error()}, nil
	}

	o := resource.Observed{State: resource.Absent, Values: map[string]string{"file": "present"}}
	if !f.Present {
		o.Values["file"] = "absent"
	}
	if f.Text != "" && !strings.HasSuffix(f.Text, "\n") {
		o.Values["last line"] = "without end"
	}

	misplaced := b.Last && after != "" // the block must be at the end of the file, and is not
	if block != "" {
		o.State = resource.Present
		o.Values["digest"] = resource.DigestOf([]byte(block))
		// A value that is not a digest never matches, so Diff reports a change.
		if hasDuplicates := before+block+after != f.Text; hasDuplicates { // cut has removed them
			o.Values["digest"] = "several"
		} else if misplaced {
			o.Values["digest"] = "not last"
		}
	}

	// Add the file's text to o only if there is a change to show.
	wanted := before + b.withMarkers() + after
	if wanted != f.Text || misplaced {
		f.Observe(&o)
	}
	return o, nil
}

// Diff shows the lines of the file that change.
func (b Block) Diff(o resource.Observed) []resource.Change {
	want := resource.DigestOf([]byte(b.withMarkers()))
	if o.State == resource.Present && o.Value("digest") == want {
		return nil
	}
	c := resource.Change{What: resource.WhatContent}
	if updated, err := b.insertInto(o.Text); err == nil {
		c.Lines = resource.DiffLines(o.Text, updated)
	}
	return []resource.Change{c}
}

// wait waits until the Once endpoint responds.
func (b Block) wait(ctx context.Context, env *resource.Env) error {
	why, err := resource.Await(ctx, env, oncePause, onceTimeout, b.Once)
	if err == nil && why != "" {
		err = fmt.Errorf("%s was not changed, because it would direct clients to an endpoint that does not respond: after %s, %s", b.Path,
			onceTimeout, why)
	}
	return err
}

// Apply writes the block into the file. If b.Once names an endpoint, Apply first waits until that responds.
func (b Block) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if b.Once != nil {
		if err := b.wait(ctx, env); err != nil {
			return err
		}
	}

	f, err := ReadText(env, b.Path)
	if err != nil {
		return err
	}
	text, err := b.insertInto(f.Text)
	if err != nil {
		return err
	}
	return f.Write(env, text)
}

// Undo removes the block. If Apply created the file and it has no other content, Undo removes the file too.
func (b Block) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	f, err := ReadText(env, b.Path)
	if err != nil || !f.Present {
		return err
	}
	before, block, after, err := b.cut(f.Text)
	if err != nil {
		return err
	}
	if block == "" {
		return nil
	}

	// If the file originally lacked a final newline, remove the one that Apply added.
	lackedFinalNewline := previous.Value("last line") != ""
	if lackedFinalNewline && after == "" {
		before = strings.TrimSuffix(before, "\n")
	}
	if before+after == "" && previous.Value("file") == "absent" {
		return env.Files.Remove(f.path)
	}
	return f.Write(env, before+after)
}
