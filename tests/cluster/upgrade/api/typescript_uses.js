// Prints a program that uses everything in a release's declarations, with the types spelled as they are there. The
// names refer to the current package, as they do in an application after an upgrade.
//
// usage: node typescript_uses.js RELEASED_PACKAGE MODULE...
'use strict';
const fs = require('node:fs');
const ts = require('typescript');

const texts = (nodes) => (nodes ?? []).map((node) => node.getText());
const has = (node, flag) => ts.getCombinedModifierFlags(node) & flag;

// Calls a method instead of assigning it, because TypeScript accepts narrower parameters in such an assignment.
function use(owner, member) {
  const name = member.name?.getText() ?? '';
  const target = (has(member, ts.ModifierFlags.Static) ? owner : 'self') + (name.startsWith('[') ? name : `.${name}`);
  if (!member.parameters) return `(self: Required<${owner}>) => ${target} satisfies ${member.type.getText()};`;
  const generics = member.typeParameters ? `<${texts(member.typeParameters)},>` : '';
  const head = `${generics}(${[`self: ${owner}`, ...texts(member.parameters)]})`;
  const values = member.parameters.map((each) => (each.dotDotDotToken ? '...' : '') + each.name.getText());
  if (ts.isConstructorDeclaration(member)) return `${head} => new ${owner}(${values});`;
  return `${head}: ${member.type.getText()} => ${target}${ts.isGetAccessor(member) ? '' : `(${values})`};`;
}

const [released, ...modules] = process.argv.slice(2);
for (const module of modules) {
  const source = ts.createSourceFile('old.d.ts', fs.readFileSync(`${released}/${module}.d.ts`, 'utf8'), ts.ScriptTarget.Latest, true);
  for (const declaration of source.statements.filter((each) => each.name && !ts.isModuleDeclaration(each))) {
    const name = declaration.name.text;
    console.log(`import { ${name} } from 'loquet${module === 'index' ? '' : `/${module}`}';`);
    for (const member of declaration.members ?? []) {
      if (!has(member, ts.ModifierFlags.NonPublicAccessibilityModifier)) console.log(use(name, member).replace(/\s+/g, ' '));
    }
    // Applications create values of these types, so every old value must remain valid.
    if (name.endsWith('Options') || (ts.isTypeAliasDeclaration(declaration) && !declaration.typeParameters)) {
      console.log(`(old: import('${released}/${module}.js').${name}): ${name} => old;`);
    }
  }
}
