// Compiles a release's sample application with a later version, whose declarations must also keep every exported name.
//
// usage: node breaks.js OLD:NEW...     (see check.sh)
'use strict';
const fs = require('node:fs');
const path = require('node:path');
const ts = require('typescript');

const { options } = ts.convertCompilerOptionsFromJson(
  { strict: true, module: 'node16', target: 'es2022', lib: ['es2022', 'esnext.disposable'], types: ['node'] }, '.');
const packageOf = (version) => fs.realpathSync(`../${version}/source/client/node`);

// Compiles the text as if it were in the package's folder, where 'loquet' means that package.
function errors(text, folder) {
  const consumer = `${folder}/consumer.mts`;
  const host = ts.createCompilerHost(options, true);
  const read = host.getSourceFile;
  host.getSourceFile = (file, language) => (file === consumer ? ts.createSourceFile(file, text, language) : read(file, language));
  const program = ts.createProgram([consumer], options, host);
  const found = [...program.getSyntacticDiagnostics(), ...program.getSemanticDiagnostics(program.getSourceFile(consumer))];
  return found.map(({ messageText }) => `consumer.mts: ${ts.flattenDiagnosticMessageText(messageText, ' ')}\n`);
}

// Returns the exports of each entry point, and their members, such as "loquet Client.lock".
function names(folder) {
  const entries = Object.keys(require(`${folder}/package.json`).exports).filter((entry) => !entry.endsWith('.json'));
  return entries.map((entry) => path.join('loquet', entry)).flatMap((specifier) => {
    const file = ts.resolveModuleName(specifier, `${folder}/uses.ts`, options, ts.sys).resolvedModule.resolvedFileName;
    const program = ts.createProgram([file], options);
    const checker = program.getTypeChecker();
    return checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file))).flatMap((symbol) => {
      const members = [...symbol.members?.keys() ?? []].map((member) => `${symbol.name}.${member.replace(/@\d+$/, '')}`);
      return [symbol.name, ...members].map((name) => `${specifier} ${name}`);
    });
  });
}

for (const pair of process.argv.slice(2)) {
  const [old, current] = pair.split(':').map(packageOf);
  const consumer = fs.readFileSync(`${old}/test/consumer.mts`, 'utf8');
  const kept = new Set(names(current));
  const removed = names(old).filter((name) => !kept.has(name)).map((name) => `${name} was removed\n`);
  fs.writeFileSync(pair, [...errors(consumer, current), ...removed].join(''));
}
