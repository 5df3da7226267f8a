package main

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// cachedMax is the number of packages that the cache remembers. An operator has about 1,000.
const cachedMax = 50_000

// cache remembers the packages that compile for WASI without a repair.
type cache struct {
	salt    []byte
	earlier []string // the most recently used key is first
	isGood  map[string]bool
	keys    sync.Map // by *pkg
}

// read reads the cache. A missing or damaged file only makes the check slower.
func (c *cache) read(path string) {
	// Another version of this command or of Go may give other results.
	self, err := os.Executable()
	must(err)
	code, err := os.ReadFile(self)
	must(err)
	sum := sha256.Sum256(code)
	text, _ := os.ReadFile(path)
	c.salt, c.earlier, c.isGood = sum[:], strings.Fields(string(text)), map[string]bool{}
	for _, key := range c.earlier {
		c.isGood[key] = true
	}
}

// key returns a hash of the sources of a package and of its dependencies.
func (t *porter) key(p *pkg) string {
	if key, ok := t.cache.keys.Load(p); ok {
		return key.(string)
	}
	hash := sha256.New()
	fmt.Fprintln(hash, t.cache.salt, p.ImportPath, p.SFiles, p.wanted)
	if !p.Standard && !p.isUnusable() {
		if p.Module != nil {
			fmt.Fprintln(hash, p.Module.GoVersion)
		}
		// The ignored files matter, because a repair can add them.
		files := t.wasi.read(p, slices.Concat(p.GoFiles, p.IgnoredGoFiles))
		fmt.Fprintln(hash, p.GoFiles)
		for _, name := range slices.Sorted(maps.Keys(files)) {
			fmt.Fprintln(hash, name, len(files[name]), files[name])
		}
		for _, name := range p.Imports {
			fmt.Fprintln(hash, t.key(t.wasi.find(name)))
		}
	}
	key := fmt.Sprintf("%x", hash.Sum(nil)[:16])
	t.cache.keys.Store(p, key)
	return key
}

func (t *porter) isKnownGood(p *pkg) bool {
	return p.Error == nil && (p.Standard || t.cache.isGood[t.key(p)])
}

// saveCache replaces the cache file in one step, because builds may run in parallel. It ignores errors.
func (t *porter) saveCache() {
	var keys []string
	isCurrent := map[string]bool{}
	for _, p := range t.wasi.all() {
		if !p.Standard && (p.isGood || t.isKnownGood(p)) {
			keys, isCurrent[t.key(p)] = append(keys, t.key(p)), true
		}
	}
	keys = append(keys, slices.DeleteFunc(t.cache.earlier, func(key string) bool { return isCurrent[key] })...)
	file, err := os.CreateTemp(filepath.Dir(t.asked.Cache), "checked")
	if err != nil {
		return
	}
	defer os.Remove(file.Name())
	_, err = file.WriteString(strings.Join(keys[:min(len(keys), cachedMax)], "\n"))
	if file.Close() == nil && err == nil {
		_ = os.Rename(file.Name(), t.asked.Cache)
	}
}
