package bug

import (
	"os/exec"
	"testing"
)

// TestBug fails for as long as the bug in bug.md is there. Build the program first: seaworthy guest build.
func TestBug(t *testing.T) {
	out, err := exec.Command("seaworthy", "simulate", "scenario.yaml", "--seeds", "286..287").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
