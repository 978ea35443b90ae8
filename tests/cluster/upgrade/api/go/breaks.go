// Breaks compares two versions of each public package with apidiff.
//
// usage: breaks OLD:NEW...     (see check.sh)
package main

import (
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"log"
	"os"
	"path"
	"strings"

	"golang.org/x/exp/apidiff"
)

var (
	positions = token.NewFileSet()
	standard  = importer.ForCompiler(positions, "source", nil)
	loaded    = map[string]*types.Package{} // by folder
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// A version imports its packages from their source.
type version string

func (v version) folder(importPath string) string {
	return path.Join("..", string(v), "source/client/go", strings.TrimPrefix(importPath, "loquet"))
}

func (v version) Import(importPath string) (*types.Package, error) {
	if !strings.HasPrefix(importPath+"/", "loquet/") {
		return standard.Import(importPath)
	}
	folder := v.folder(importPath)
	if loaded[folder] == nil {
		var files []*ast.File
		for _, name := range must(build.ImportDir(folder, 0)).GoFiles {
			files = append(files, must(parser.ParseFile(positions, path.Join(folder, name), nil, 0)))
		}
		config := types.Config{Importer: v, IgnoreFuncBodies: true}
		loaded[folder] = must(config.Check(importPath, positions, files, nil))
	}
	return loaded[folder], nil
}

// module returns the packages that an application can import.
func (v version) module() *apidiff.Module {
	module := &apidiff.Module{Path: "loquet"}
	check(fs.WalkDir(os.DirFS(v.folder("loquet")), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		if entry.Name() == "internal" || entry.Name() == "testdata" {
			return fs.SkipDir
		}
		importPath := path.Join("loquet", name)
		if found, _ := build.ImportDir(v.folder(importPath), 0); len(found.GoFiles) > 0 && !found.IsCommand() {
			module.Packages = append(module.Packages, must(v.Import(importPath)))
		}
		return nil
	}))
	return module
}

func breaks(old, current version) (lines string) {
	for _, change := range apidiff.ModuleChanges(old.module(), current.module()).Changes {
		if !change.Compatible {
			lines += change.Message + "\n"
		}
	}
	return lines
}

func main() {
	build.Default.CgoEnabled = false
	for _, pair := range os.Args[1:] {
		old, current, _ := strings.Cut(pair, ":")
		check(os.WriteFile(pair, []byte(breaks(version(old), version(current))), 0o644))
	}
}
