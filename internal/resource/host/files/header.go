package files

// Mark starts the first comment in the files that Kubewright generates. It tells Kubewright's runtime configuration
// from the user's, also on hosts that earlier releases set up, so it must not change.
const Mark = "# Kubewright wrote this"

// Header starts the comment that warns against editing a generated file. Callers end the sentence. Changing it rewrites
// those files on all hosts, and restarts the services that read them.
const Header = Mark + ", and writes it again when it is changed here"
