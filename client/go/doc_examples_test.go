// Tests the install commands and the code of docs/programs/go.md, and the programs in the folder examples.

package loquet

import (
	"go/format"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// functionsTest begins a test file, to which the page's functions are appended.
const functionsTest = `package example

import ("context"; "errors"; "fmt"; "testing"; "time"; "loquet"; "loquet/loquettest")

func Example() {
	ctx := context.Background()
	client, _ := loquet.New(loquet.Config{})
	client.Acquire(ctx, "deploy")
	fmt.Println(cleanUp(ctx, client), errors.Is(deploy(ctx, client), loquet.ErrHeld), importBatches(ctx, client))
	fmt.Println(lead(ctx, client))
	fmt.Println(syncFiles(ctx, client))
	// Output:
	// cleaning up
	// another deployment is running
	// importing batch 0
	// importing batch 1
	// importing batch 2
	// <nil> true <nil>
	// leading
	// <nil>
	// syncing
	// <nil>
}

// The page describes this option without code.
func syncFiles(ctx context.Context, client *loquet.Client) error {
	return client.Do(ctx, "sync", func(ctx context.Context, token uint64) error {
		fmt.Println("syncing")
		return nil
	}, loquet.MaxHold(10*time.Minute))
}
`

// A user is the fixture for the examples in docs/programs/go.md: a separate module in which to build them, and a server.
type user struct {
	dir, endpoint string
	client        *Client
}

func (u *user) command(line string) *exec.Cmd {
	source, _ := filepath.Abs("../..")
	command := exec.Command("sh", "-ec", line)
	command.Dir = u.dir
	command.Env = append(command.Environ(), "SOURCE="+source, "LOQUET_ENDPOINTS="+u.endpoint, "GOPROXY=off")
	return command
}

func (u *user) run(t *testing.T, line, pattern string) {
	t.Helper()
	if output, err := u.command(line).CombinedOutput(); err != nil || !regexp.MustCompile(pattern).Match(output) {
		t.Fatalf("%s: want %q, got %v and\n%s", line, pattern, err, output)
	}
}

// TestDocumentationExamples is not parallel, because the compiler would take CPU time from timing-sensitive tests.
func TestDocumentationExamples(t *testing.T) {
	u := &user{dir: t.TempDir()}
	u.endpoint, _ = serve(t)
	u.client = open(t, Config{Endpoints: u.endpoint})
	programs := map[string]func(*testing.T){
		"report": u.report, "worker": u.worker, "election": u.election, "follower": u.follower, "testing": u.testing,
		"train": u.train,
	}
	page, err := os.ReadFile("../../docs/programs/go.md")
	ok(t, err)
	u.run(t, `go mod init example; cp -r "$SOURCE"/client/go/examples/* .`, "")
	var functions string
	for _, block := range regexp.MustCompile("(?s)```(\\w*)\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		if block[1] == "bash" || strings.Contains(block[2], "gocron") {
			continue // tests/clients/apps/test_install.py or test_schedulers_under_faults.py runs it
		}
		if strings.HasPrefix(block[2], "func ") {
			functions += block[2]
			continue
		}
		if block[1] == "sh" {
			u.run(t, block[2], "^$")
			continue
		}
		name := strings.ToLower(strings.Fields(block[2])[1])
		if tidy, _ := format.Source([]byte(block[2])); programs[name] == nil || string(tidy) != block[2] {
			t.Fatalf("this example has no test or is not formatted:\n%s", block[2])
		}
		ok(t, os.Mkdir(filepath.Join(u.dir, name), 0o700))
		ok(t, os.WriteFile(filepath.Join(u.dir, name, "main.go"), []byte(block[2]), 0o600))
	}
	ok(t, os.WriteFile(filepath.Join(u.dir, "testing/page_test.go"), []byte(functionsTest+functions), 0o600))
	u.run(t, "go mod tidy; go doc -all loquet", `func \(c \*Client\) Acquire`)
	u.run(t, "go build -o bin/ ./...; go mod vendor; go list -deps ./report", "(?m)^loquet$")
	examples, err := os.ReadDir("examples")
	ok(t, err)
	for _, example := range examples {
		if programs[example.Name()] == nil {
			t.Errorf("examples/%s has no test", example.Name())
		}
	}
	for name, test := range programs {
		t.Run(name, test)
	}
}

// interruptWait interrupts a program while it waits for key.
func (u *user) interruptWait(t *testing.T, program, key string) {
	lock := acquire(t, u.client, key)
	waiter := start(t, u.command("exec bin/"+program))
	waitForCounts(t, u.client, key, 1, 1)
	ok(t, waiter.Process.Signal(os.Interrupt))
	for line := range waiter.lines {
		t.Errorf("the interrupted program printed %q", line)
	}
	waitForCounts(t, u.client, key, 1, 0)
	ok(t, lock.Release())
}

// interruptWork interrupts a program that has no signal handler while it holds key. Its work is to print, so a full pipe
// prolongs it. The work must end, and the lock must be left to expire.
func (u *user) interruptWork(t *testing.T, program, key string) {
	own := &user{dir: u.dir}
	own.endpoint, _ = serve(t)
	client := open(t, Config{Endpoints: own.endpoint})
	fill := "mkfifo $$; exec 1<>$$; dd if=/dev/zero of=$$ oflag=nonblock bs=4096 count=1024 2>/dev/null || true; "
	holder := start(t, own.command(fill+"exec bin/"+program))
	waitForCounts(t, client, key, 1, 0)
	ok(t, holder.Process.Signal(os.Interrupt))
	if line := receive(t, holder.lines); line != "" || holder.Wait() == nil {
		t.Errorf("the interrupted program continued: %q", line)
	}
	waitForCounts(t, client, key, 1, 0)
}

func (u *user) report(t *testing.T) {
	u.interruptWait(t, "report", "orders")
	u.interruptWork(t, "report", "orders")
	u.run(t, "bin/report; bin/report", `^(writing the report with token \d+\n){2}$`)
}

func (u *user) train(t *testing.T) {
	u.interruptWait(t, "train", "gpus")
	u.interruptWork(t, "train", "gpus")
	acquire(t, u.client, "gpus", Pool("gpu0", "gpu1", "gpu2"))
	u.run(t, "bin/train", `^training on gpu1\nstill held: true\n$`)
}

func (u *user) testing(t *testing.T) {
	u.run(t, "go test -vet=off ./testing", `^ok `)
}

func (u *user) worker(t *testing.T) {
	acquire(t, u.client, "jobs/b")
	u.run(t, `for job in a b c; do echo 'echo $0 $1 >>log' >$job; done; bin/worker a b c a; cat log`,
		`^skipped: loquet: 'jobs/b' is held by .*\na \d+\nc \d+\n$`)

	u.run(t, `mkfifo pipe; echo '(sleep 10; echo survived) >pipe; true' >slow`, "")
	worker := start(t, u.command("exec bin/worker slow"))
	pipe, err := os.Open(filepath.Join(u.dir, "pipe")) // returns once the job's child runs
	ok(t, err)
	defer pipe.Close()
	ok(t, worker.Process.Signal(os.Interrupt))
	if output, _ := io.ReadAll(pipe); len(output) > 0 {
		t.Error("a child of the job continued without the lock")
	}
	waitForCounts(t, u.client, "jobs/slow", 0, 0)
}

func (u *user) election(t *testing.T) {
	u.interruptWait(t, "election web-0:8080", "leader")
	first := start(t, u.command("exec bin/election web-1:8080"))
	token := first.waitForLine(t, `leading in term (\d+)`)
	second := start(t, u.command("exec bin/election web-2:8080"))
	waitForCounts(t, u.client, "leader", 1, 1)
	ok(t, first.Process.Signal(os.Interrupt))
	first.waitForLine(t, "stepping down")
	ok(t, first.Wait())
	if next := second.waitForLine(t, `leading in term (\d+)`); next <= token {
		t.Fatalf("term %s came after %s", next, token)
	}
	ok(t, second.Process.Signal(os.Interrupt))
	ok(t, second.Wait())
}

func (u *user) follower(t *testing.T) {
	follower := start(t, u.command("exec bin/follower"))
	follower.waitForLine(t, "^no leader")
	term, err := u.client.Election("leader").Campaign(background, "web-3:8080")
	ok(t, err)
	follower.waitForLine(t, `^the leader is at "web-3:8080"`)
	ok(t, term.Resign())
	follower.waitForLine(t, "^no leader")
}
