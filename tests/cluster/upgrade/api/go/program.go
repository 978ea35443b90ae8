package main

import (
	"errors"
	"fmt"
	"go/types"
	"strings"
)

type program struct {
	imports, body strings.Builder
	names         map[*types.Package]string
}

// generate returns a program that implements every exported interface, and sets every exported field of every struct.
func generate(packages []*types.Package) (string, error) {
	p := &program{names: map[*types.Package]string{}}
	for _, each := range packages {
		for _, name := range each.Scope().Names() {
			if declared, ok := each.Scope().Lookup(name).(*types.TypeName); ok && declared.Exported() {
				switch underlying := declared.Type().Underlying().(type) {
				case *types.Interface:
					p.implement(declared, underlying)
				case *types.Struct:
					p.construct(declared, underlying)
				}
			}
		}
	}
	if p.body.Len() == 0 {
		return "", errors.New("nothing was generated")
	}
	return "package program\n" + p.imports.String() + p.body.String(), nil
}

// qualify imports a package under a unique name.
func (p *program) qualify(imported *types.Package) string {
	if p.names[imported] == "" {
		p.names[imported] = strings.ReplaceAll(imported.Path(), "/", "_")
		fmt.Fprintf(&p.imports, "import %s %q\n", p.names[imported], imported.Path())
	}
	return p.names[imported]
}

// spell returns a type's qualified name and, if it is generic, lists such as "[T any,]" and "[T,]".
func (p *program) spell(declared *types.TypeName) (name, parameters, arguments string) {
	name = p.qualify(declared.Pkg()) + "." + declared.Name()
	generic, ok := declared.Type().(interface{ TypeParams() *types.TypeParamList })
	if !ok || generic.TypeParams().Len() == 0 {
		return name, "", ""
	}
	for i := range generic.TypeParams().Len() {
		each := generic.TypeParams().At(i)
		parameters += each.Obj().Name() + " " + types.TypeString(each.Constraint(), p.qualify) + ","
		arguments += each.Obj().Name() + ","
	}
	return name, "[" + parameters + "]", "[" + arguments + "]"
}

func (p *program) implement(declared *types.TypeName, methods *types.Interface) {
	if !methods.IsMethodSet() {
		return // A constraint has no values.
	}
	name, parameters, arguments := p.spell(declared)
	own, embedded := strings.ReplaceAll(name, ".", "_"), ""
	for i := range methods.NumMethods() {
		if method := methods.Method(i); method.Exported() {
			signature := strings.TrimPrefix(types.TypeString(method.Type(), p.qualify), "func")
			fmt.Fprintf(&p.body, "func (%s) %s%s { panic(0) }\n", own+arguments, method.Name(), signature)
		} else {
			embedded = name + arguments // the only way for an application to get this method
		}
	}
	fmt.Fprintf(&p.body, "type %s struct{ %s }\n", own+parameters, embedded)
	fmt.Fprintf(&p.body, "func _%s() %s { return %s{} }\n", parameters, name+arguments, own+arguments)
}

func (p *program) construct(declared *types.TypeName, fields *types.Struct) {
	name, parameters, arguments := p.spell(declared)
	values := ""
	for i := range fields.NumFields() {
		if field := fields.Field(i); field.Exported() {
			values += fmt.Sprintf("%s: *new(%s),", field.Name(), types.TypeString(field.Type(), p.qualify))
		}
	}
	fmt.Fprintf(&p.body, "func _%s() { _ = %s{%s} }\n", parameters, name+arguments, values)
}
