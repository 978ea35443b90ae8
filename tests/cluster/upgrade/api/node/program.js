// Generates a TypeScript program that constructs and uses everything that one entry point exports. Types are spelled as
// in the release, but their names refer to the package that the program is compiled with, as after an upgrade.
'use strict';
const ts = require('typescript');

const { ModifierFlags, SymbolFlags, TypeFormatFlags: { InTypeAlias, NoTruncation } } = ts;
const has = (declaration, flag) => declaration && ts.getCombinedModifierFlags(declaration) & flag;
const isPublic = (declaration) => !has(declaration, ModifierFlags.NonPublicAccessibilityModifier) &&
  declaration?.name?.kind !== ts.SyntaxKind.PrivateIdentifier;
const isInlineObject = (type) => !type.aliasSymbol && type.symbol?.flags & SymbolFlags.TypeLiteral;
const angled = (list) => (list?.length ? `<${list}>` : '');
const generics = (declaration) => angled(declaration?.typeParameters?.map((each) => each.getText()));

// Returns the fewest rows in which every value of every column appears.
function rows(columns) {
  const length = Math.max(1, ...columns.map((values) => values.length));
  return Array.from({ length }, (_, row) => columns.map((values) => values[row % values.length]));
}

class Generator {
  constructor(checker, source) {
    this.checker = checker;
    this.source = source;
  }

  spell(type, flags = 0) {
    return this.checker.typeToString(type, this.source, NoTruncation | flags);
  }

  // Returns expressions of this type, with all members or only the required ones. Named types have their own statements.
  values(type, all) {
    if (this.checker.isArrayType(type) && !type.aliasSymbol) {
      return [`of<${this.spell(type)}>()`, `[${this.values(this.checker.getTypeArguments(type)[0], all)}]`];
    }
    const isInline = isInlineObject(type) || (type.isUnionOrIntersection() && !type.aliasSymbol);
    return isInline ? this.construct(type, all) : [`of<${this.spell(type)}>()`];
  }

  construct(type, all) {
    if (type.isUnion()) return type.types.flatMap((each) => this.values(each, all));
    const members = type.getProperties();
    if (!members.every((member) => isPublic(member.valueDeclaration))) return [];
    const isObject = (type.types ?? [type]).every((each) => each.flags & ts.TypeFlags.Object);
    const isLiteral = isObject && members.length > 0 && !this.checker.isArrayLikeType(type);
    if (!isLiteral && !type.isClassOrInterface()) return [`of<${this.spell(type, InTypeAlias)}>()`];
    const columns = members.filter((member) => all || !(member.flags & SymbolFlags.Optional)).map((member) =>
      this.values(this.checker.getTypeOfSymbol(member), all)
        .map((each) => `${this.checker.symbolToString(member)}: ${each}`));
    const calls = [...type.getCallSignatures(), ...type.getConstructSignatures()].map((each) => each.declaration.getText());
    return rows(columns).map((row) => (calls.length ? `Object.assign(of<{${calls.join('')}}>(), {${row}})` : `{${row}}`));
  }

  // Calls a method instead of assigning it, because TypeScript accepts narrower parameters in such an assignment.
  *call(target, signature) {
    const result = signature.getReturnType();
    const types = angled(signature.typeParameters?.map((each) => this.spell(each)));
    for (const all of [false, true]) {
      const columns = signature.parameters.flatMap((parameter) => {
        const { questionToken, dotDotDotToken } = parameter.valueDeclaration;
        const type = this.checker.getTypeOfSymbol(parameter);
        if (!all && questionToken) return [];
        return [dotDotDotToken ? [`...of<${this.spell(type)}>()`] : this.values(type, all)];
      });
      for (const row of rows(columns)) {
        const call = `${target}${types}(${row})`;
        const uses = [`${call} satisfies ${this.spell(result)}`];
        if (isInlineObject(result)) uses.push(...this.useMembers(call, result));
        yield `function ${generics(signature.declaration)}() { return [${uses}]; }`;
      }
    }
  }

  *use(target, type) {
    const signatures = type.getNonNullableType().getCallSignatures();
    if (signatures.length === 0) yield `${target} satisfies ${this.spell(type)}`;
    for (const signature of signatures) yield* this.call(type.isUnion() ? `${target}!` : target, signature);
  }

  *useMembers(owner, type) {
    for (const member of type.getProperties()) {
      if (!isPublic(member.valueDeclaration) || member.flags & SymbolFlags.Prototype) continue;
      const name = this.checker.symbolToString(member);
      yield* this.use(owner + (name.startsWith('[') ? name : `['${member.name}']`), this.checker.getTypeOfSymbol(member));
    }
  }

  *uses(symbol, name, self) {
    const declared = this.checker.getDeclaredTypeOfSymbol(symbol);
    const value = this.checker.getTypeOfSymbol(symbol);
    if (symbol.flags & (SymbolFlags.Function | SymbolFlags.Variable)) yield* this.use(name, value);
    if (symbol.flags & SymbolFlags.TypeAlias) yield `of<${self}>() satisfies ${this.spell(declared, InTypeAlias)}`;
    if (symbol.flags & (SymbolFlags.Class | SymbolFlags.Interface)) yield* this.useMembers(`of<${self}>()`, declared);
    if (!(symbol.flags & SymbolFlags.Class)) return;
    yield* this.useMembers(name, value);
    if (has(symbol.valueDeclaration, ModifierFlags.Abstract)) return;
    for (const signature of value.getConstructSignatures()) {
      if (isPublic(signature.declaration)) yield* this.call(`new ${name}`, signature);
    }
  }

  // Yields one-line statements. Each ends with a comment that names it in reports.
  *statements(module, prefix) {
    for (const exported of this.checker.getExportsOfModule(module)) {
      const symbol = exported.flags & SymbolFlags.Alias ? this.checker.getAliasedSymbol(exported) : exported;
      if (symbol.flags & SymbolFlags.ClassMember) continue;
      const name = prefix + exported.name;
      const [declaration] = symbol.declarations;
      const self = name + angled(declaration.typeParameters?.map((each) => each.name.text));
      const line = (verb, code) =>
        `(function ${generics(declaration)}() { (${code}); }); // ${verb} ${name}`.replace(/\s+/g, ' ');
      for (const code of this.uses(symbol, name, self)) yield line('using', code);
      if (symbol.flags & SymbolFlags.Type) {
        const values = [false, true].flatMap((all) => this.construct(this.checker.getDeclaredTypeOfSymbol(symbol), all));
        for (const value of values) yield line('constructing', `${value} satisfies ${self}`);
      }
      if (symbol.flags & SymbolFlags.Module) yield* this.statements(symbol, `${name}.`);
    }
  }
}

module.exports = function generate(checker, source, specifier) {
  const module = checker.getSymbolAtLocation(source);
  const names = checker.getExportsOfModule(module).map((each) => each.name);
  const statements = new Set(new Generator(checker, source).statements(module, ''));
  if (statements.size === 0) throw new Error(`nothing was generated from ${source.fileName}`);
  const isHelper = (each) => each.name && !ts.isModuleDeclaration(each) && !names.includes(each.name.text);
  const helpers = source.statements.filter((each) => ts.isImportDeclaration(each) || isHelper(each))
    .map((each) => each.getText());
  return [`import { ${names} } from '${specifier}';`, ...helpers, 'declare function of<T>(): T;', ...statements].join('\n');
};
