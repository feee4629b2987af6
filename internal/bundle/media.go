package bundle

import "github.com/google/go-containerregistry/pkg/v1/types"

// Artifact types (the artifactType field of a manifest) and the media types of their content.
const (
	// BundleType identifies a bundle, which is an OCI index of parts.
	BundleType = "application/vnd.kubewright.bundle.v1"
	// ProgramsType identifies an artifact that contains host binaries.
	ProgramsType = "application/vnd.kubewright.programs.v1"
	// SplitProgramsType identifies an artifact in which a program depends on member binaries (see Members). Older
	// releases would install the program without its members; the separate type makes them reject the bundle instead.
	SplitProgramsType = "application/vnd.kubewright.programs.v2"
	// PackagesType identifies an artifact that contains host packages.
	PackagesType = "application/vnd.kubewright.packages.v1"

	// ProgramLayer is an archive that contains a binary at its install path on the host. Images use the same blob as a
	// layer.
	ProgramLayer types.MediaType = "application/vnd.kubewright.program.v1.tar+zstd"
	// RepositoryLayer contains the metadata of a package repository: the package lists and the configuration that hosts
	// need to use it.
	RepositoryLayer types.MediaType = "application/vnd.kubewright.package-repository.v1.tar+zstd"
	// DebianPackageLayer is a Debian package (deb(5)).
	DebianPackageLayer types.MediaType = "application/vnd.debian.binary-package"

	// SettingsConfig is a config blob that lists the settings that an artifact's binaries accept (see Settings).
	SettingsConfig types.MediaType = "application/vnd.kubewright.settings.v1+json"
	// EmptyConfig is the config blob of an artifact without configuration (OCI image specification 1.1).
	EmptyConfig types.MediaType = "application/vnd.oci.empty.v1+json"
)

// PackagesSource starts the SourceAnnotation of a layer that was made from packages. "NAME VERSION, …" follows.
const PackagesSource = "packages of the distribution: "

// DebianSource starts the SourceAnnotation of a Debian package. The source package's "NAME VERSION" follows.
const DebianSource = "Debian source package "

// Annotations on parts and their blobs. The org.opencontainers keys are defined in the OCI specification
// ("Annotations").
const (
	TitleAnnotation    = "org.opencontainers.image.title"
	RefNameAnnotation  = "org.opencontainers.image.ref.name"
	VersionAnnotation  = "org.opencontainers.image.version"
	RevisionAnnotation = "org.opencontainers.image.revision"
	LicencesAnnotation = "org.opencontainers.image.licenses"
	SourceAnnotation   = "org.opencontainers.image.source"
	VendorAnnotation   = "org.opencontainers.image.vendor"
	AboutAnnotation    = "org.opencontainers.image.description"

	// ComponentAnnotation names the component, a directory in distro/, that a part was built from.
	ComponentAnnotation = "dev.kubewright.component"
	// SumAnnotation is the digest of the source module, as in go.sum ("h1:…").
	SumAnnotation = "dev.kubewright.source.sum"
	// ChoiceAnnotation explains why this component version was chosen for the Kubernetes version.
	ChoiceAnnotation = "dev.kubewright.choice"
	// KubeadmAnnotation is the default image tag of the matching kubeadm version, if it differs from the part's tag.
	KubeadmAnnotation = "dev.kubewright.kubeadm.tag"
	// CommandsAnnotation is a comma-separated list of command names to install as symlinks to a binary.
	CommandsAnnotation = "dev.kubewright.commands"
	// ContentAnnotation is the digest of a binary's uncompressed archive. If it is unchanged, no restart is needed.
	ContentAnnotation = "dev.kubewright.content"
	// GlibcAnnotation is the oldest glibc version that runs a dynamically linked binary, such as "2.34".
	GlibcAnnotation = "dev.kubewright.glibc"
	// VerifiedAnnotation describes the checks that a part passed when it was pulled.
	VerifiedAnnotation = "dev.kubewright.verified"
	// TestAnnotation is "true" on test-only parts.
	TestAnnotation = "dev.kubewright.test"
	// ToolchainAnnotation names the Go toolchain that compiled the binaries ("go1.27.5").
	ToolchainAnnotation = "dev.kubewright.toolchain"
	// BundleRevisionAnnotation is the revision of a bundle, as a decimal number. Without it, the revision is the first.
	BundleRevisionAnnotation = "dev.kubewright.bundle.revision"
	// PlatformAnnotation is the platform of a bundle ("linux/amd64").
	PlatformAnnotation = "dev.kubewright.platform"
	// OptionalAnnotation is a comma-separated list of the optional components in a bundle ("calico").
	OptionalAnnotation = "dev.kubewright.optional"
	// UntestedAnnotation is "true" on a bundle of a newer Kubernetes patch than the pulling program was tested with.
	UntestedAnnotation = "dev.kubewright.untested"
	// ExperimentalAnnotation is the reason why the Kubernetes version of a bundle is experimental.
	ExperimentalAnnotation = "dev.kubewright.experimental"
	// UntestedVersionsAnnotation lists the components of a bundle that have a newer patch than the tested one, in the
	// format of Versions.String.
	UntestedVersionsAnnotation = "dev.kubewright.untested.versions"
	// DistributionAnnotation names the distribution family that packages are for ("debian-12").
	DistributionAnnotation = "dev.kubewright.distribution"
	// OriginsAnnotation holds the PackageOrigins of an image as JSON. Without it, "bundle sbom" warns.
	OriginsAnnotation = "dev.kubewright.package.origins"
)
