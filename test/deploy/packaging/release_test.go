//go:build linux

package packaging

import (
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/hex"
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/test/internal/tools"
)

// releaseFile is the one file of the release that matches.
func releaseFile(t *testing.T, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(filepath.Dir(built(t).deb), pattern))
	if err != nil || len(found) != 1 {
		t.Fatalf("want one %s, got %v (%v)", pattern, found, err)
	}
	return found[0]
}

// Each file of a release is among its checksums, which are right.
func TestChecksums(t *testing.T) {
	sums, err := os.ReadFile(releaseFile(t, "SHA256SUMS"))
	if err != nil {
		t.Fatal(err)
	}
	var listed []string
	for line := range strings.Lines(string(sums)) {
		sum, name, _ := strings.Cut(strings.TrimSpace(line), "  ")
		listed = append(listed, name)
		if got := sha256Of(t, releaseFile(t, name)); got != sum {
			t.Errorf("%s has %s, the list says %s", name, got, sum)
		}
	}
	files, err := filepath.Glob(filepath.Join(filepath.Dir(built(t).deb), "netsy[_\\-]*"))
	if err != nil || len(files) != 5 || len(listed) != 5 {
		t.Errorf("the release is %v (%v), its list has %v", files, err, listed)
	}
}

func sha256Of(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

// The archive has the programs of the packages, which are root's and can't be changed by others.
func TestArchive(t *testing.T) {
	name := releaseFile(t, "netsy-*.tar.gz")
	top := strings.TrimSuffix(filepath.Base(name), ".tar.gz")
	listing := output(t, "tar", "--numeric-owner", "-tvzf", name)
	for line := range strings.Lines(listing) {
		mode, rest, _ := strings.Cut(line, " ")
		if !strings.HasPrefix(rest, "0/0 ") || mode[5] == 'w' || mode[8] == 'w' || !strings.Contains(line, " "+top+"/") {
			t.Errorf("unexpected: %s", line)
		}
	}
	dir := t.TempDir()
	output(t, "tar", "-C", dir, "-xzf", name)
	for _, p := range []string{"netsy-node", "netsy-elector", "netsy-compactor", "netsyctl"} {
		if sha256Of(t, filepath.Join(dir, top, p)) != sha256Of(t, built(t).root+"/usr/bin/"+p) {
			t.Errorf("%s isn't the one of the packages", p)
		}
	}
	for _, f := range []string{
		"LICENSE", "THIRD_PARTY_LICENSES", "systemd/netsy-node.service", "docs/operate/machines.md", "docs/recover/triage.md", "docs/cluster.example.jsonc",
		"deploy/helm/netsy/Chart.yaml", "deploy/monitoring/alerts.yaml", "deploy/monitoring/dashboard.json", "deploy/iam/s3/node.json",
		"deploy/compose/compose.yaml", "deploy/cloud-init/own-ca.yaml", "completions/netsyctl.bash",
	} {
		if _, err := os.Stat(filepath.Join(dir, top, f)); err != nil {
			t.Error(err)
		}
	}
	checkLinks(t, filepath.Join(dir, top))
}

// Every module that the linker recorded in a program has its licence in the package.
func TestLicenses(t *testing.T) {
	want := []string{"GNU LESSER GENERAL PUBLIC LICENSE", "The Go Authors", "/NOTICE", "/internal/snapref/LICENSE"}
	for _, program := range []string{"netsy-node", "netsy-elector", "netsy-compactor", "netsyctl"} {
		info, err := buildinfo.ReadFile(built(t).root + "/usr/bin/" + program)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range info.Deps {
			want = append(want, "======== "+m.Path+"@"+m.Version+"/")
		}
	}
	text := output(t, "cat", built(t).root+licenses)
	for _, part := range want {
		if !strings.Contains(text, part) {
			t.Errorf("%s lacks %q", licenses, part)
		}
	}
}

// One interface value that can reach a node makes the linker keep 4 MB of its code.
func TestElectorContainsNoNode(t *testing.T) {
	for program, want := range map[string]bool{"netsy-node": true, "netsy-elector": false} {
		code, err := os.ReadFile(built(t).root + "/usr/bin/" + program)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(string(code), "pkg/node.(*Node).Run"); got != want {
			t.Errorf("%s contains a node: %t, want %t", program, got, want)
		}
	}
}

func TestChartUsesTheReleasesImage(t *testing.T) {
	out := output(t, tools.Path(t, "helm"), "template", releaseFile(t, "netsy-*.tgz"), "--set", "bucket=s3://my-bucket/prod")
	if want := "/netsy:" + os.Getenv("VERSION"); !strings.Contains(out, want) {
		t.Errorf("no image %s in\n%s", want, out)
	}
}

func TestVersion(t *testing.T) {
	dir := t.TempDir()
	write(t, dir+"/deploy/packages/version.sh", output(t, "cat", "../../../deploy/packages/version.sh"), 0o644)
	write(t, dir+"/CHANGELOG.md", "## Unreleased\n## 1.9.2\n## 1.9.1\n", 0o644)
	const commit = "git -c user.name=test -c user.email=test@example.com commit -qam change"
	for _, step := range []struct{ command, want string }{
		{":", `v1\.10\.0-dev`},
		{"git init -q; git add .; " + commit + "; git tag v1.9.2", `v1\.9\.2`},
		{"echo >> CHANGELOG.md", `v1\.9\.2-dirty`},
		{commit, `v1\.10\.0-dev\.g[0-9a-f]{8}`},
		{"sed -i s/Unreleased/1.9.3/ CHANGELOG.md; " + commit, `v1\.9\.3-dev\.g[0-9a-f]{8}`},
	} {
		got := output(t, "sh", "-euc", `cd "$0"; `+step.command+"; sh deploy/packages/version.sh", dir)
		if !regexp.MustCompile("^" + step.want + "\n$").MatchString(got) {
			t.Errorf("after %q: got %q, want %s", step.command, got, step.want)
		}
	}
}

func TestLinksOfPackages(t *testing.T) {
	checkLinks(t, built(t).root+"/usr/share/doc/netsy")
}

var relativeLink = regexp.MustCompile(`\]\(([^):#\s]+)(#[^)\s]*)?\)`)

// checkLinks: each relative link of the pages below dir leads to a file there.
func checkLinks(t *testing.T, dir string) {
	t.Helper()
	links, shipped := 0, os.DirFS(dir)
	err := fs.WalkDir(shipped, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".md" {
			return err
		}
		page, err := fs.ReadFile(shipped, name)
		for _, m := range relativeLink.FindAllStringSubmatch(string(page), -1) {
			links++
			if _, err := fs.Stat(shipped, path.Join(path.Dir(name), m[1])); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		return err
	})
	if err != nil || links < 100 {
		t.Errorf("%d links: %v", links, err)
	}
}

// The bill of materials lists the programs' modules and the C library.
func TestBillOfMaterials(t *testing.T) {
	type component struct {
		Ref    string `json:"bom-ref"`
		Name   string
		Purl   string
		Hashes []struct{ Content string }
	}
	var bom struct {
		BOMFormat    string
		SpecVersion  string
		Components   []component
		Dependencies []struct {
			Ref       string
			DependsOn []string
		}
	}
	b, err := os.ReadFile(releaseFile(t, "netsy-*.cdx.json"))
	if err == nil {
		err = json.Unmarshal(b, &bom)
	}
	if err != nil || bom.BOMFormat != "CycloneDX" || bom.SpecVersion == "" {
		t.Fatalf("%v: %s", err, b[:min(len(b), 500)])
	}
	refs := map[string]component{}
	for _, c := range bom.Components {
		refs[c.Ref] = c
	}
	if len(refs) != len(bom.Components) || len(bom.Dependencies) != 4 {
		t.Errorf("%d components have %d names; %d programs", len(bom.Components), len(refs), len(bom.Dependencies))
	}
	for _, d := range bom.Dependencies {
		path := built(t).root + "/usr/bin/" + refs[d.Ref].Name
		if len(refs[d.Ref].Hashes) != 1 || refs[d.Ref].Hashes[0].Content != sha256Of(t, path) {
			t.Errorf("%s is another program", d.Ref)
		}
		info, err := buildinfo.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		want := []string{"pkg:golang/std@" + strings.TrimPrefix(info.GoVersion, "go")}
		for _, m := range info.Deps {
			want = append(want, "pkg:golang/"+m.Path+"@"+m.Version)
		}
		for _, purl := range want {
			if !slices.Contains(d.DependsOn, purl) || refs[purl].Purl != purl {
				t.Errorf("%s: %s is missing", d.Ref, purl)
			}
		}
		rest := slices.DeleteFunc(slices.Clone(d.DependsOn), func(purl string) bool { return slices.Contains(want, purl) })
		if len(rest) != 1 || !strings.HasPrefix(rest[0], "pkg:generic/glibc@2.") {
			t.Errorf("%s: apart from Go's it has %v", d.Ref, rest)
		}
	}
}

// A build in another directory, with other settings and (as root) another host name, produces the same bytes.
func TestReleaseIsReproducible(t *testing.T) {
	src, out := filepath.Join(t.TempDir(), "elsewhere"), filepath.Join(t.TempDir(), "out")
	settings := "TZ=Asia/Tokyo LC_ALL=C HOSTNAME=other GOFLAGS='-buildvcs=auto -gcflags=-N' GOAMD64=v2 GOARM64=v8.1 " +
		"CGO_CFLAGS=-O1 CGO_CPPFLAGS=-DSQLITE_ENABLE_STAT4 CGO_LDFLAGS=-Wl,--gc-sections"
	script := "umask 077; mkdir " + src + "; cd ../../..; cp -r go.mod go.sum cmd pkg deploy systemd docs LICENSE *.md " + src + "; " +
		"cd " + src + "; " + settings + " deploy/packages/release.sh " + out
	cmd := exec.Command("sh", "-euc", script)
	if os.Getuid() == 0 {
		cmd = exec.Command("unshare", "--uts", "sh", "-euc", "hostname another-machine; "+script)
	}
	if b, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, b)
	}
	first, err := os.ReadFile(releaseFile(t, "SHA256SUMS"))
	if err != nil {
		t.Fatal(err)
	}
	second, err := os.ReadFile(filepath.Join(out, "SHA256SUMS"))
	if err != nil || string(first) != string(second) {
		t.Errorf("two releases of one source (%v):\n%s\n%s", err, first, second)
	}
}
