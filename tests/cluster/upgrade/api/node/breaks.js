// Compiles a release's sample application, and the programs of program.js, with the release and with a later version.
//
// usage: node breaks.js OLD:NEW...     (see check.sh)
'use strict';
const fs = require('node:fs');
const path = require('node:path');
const ts = require('typescript');
const generate = require('./program');

const { options } = ts.convertCompilerOptionsFromJson(
  { strict: true, module: 'node16', target: 'es2022', lib: ['es2022', 'esnext.disposable'], types: ['node'] }, '.');
const packageOf = (version) => fs.realpathSync(`../${version}/source/client/node`);
const parsed = new Map();

// `texts` has the files that are not on disk. All others are parsed only once.
function load(files, texts = new Map()) {
  const host = ts.createCompilerHost(options, true);
  const read = host.getSourceFile;
  host.getSourceFile = (file, language) => {
    if (texts.has(file)) return ts.createSourceFile(file, texts.get(file), language);
    if (!parsed.has(file)) parsed.set(file, read(file, language));
    return parsed.get(file);
  };
  return ts.createProgram(files, options, host);
}

// Returns a file name and a text for each program.
function programsOf(folder) {
  const entries = Object.keys(require(`${folder}/package.json`).exports).filter((entry) => !entry.endsWith('.json'));
  if (entries.length === 0) throw new Error(`nothing was generated from ${folder}`);
  const generated = entries.map((entry) => {
    const specifier = path.join('loquet', entry);
    const file = ts.resolveModuleName(specifier, `${folder}/uses.ts`, options, ts.sys).resolvedModule.resolvedFileName;
    const program = load([file]);
    const text = generate(program.getTypeChecker(), program.getSourceFile(file), specifier);
    return [`uses-${specifier.replaceAll('/', '-')}.ts`, text];
  });
  return [...generated, ['consumer.mts', fs.readFileSync(`${folder}/test/consumer.mts`, 'utf8')]];
}

function describe({ file, start, messageText }) {
  const subject = /^.* \/\/ (.*)/.exec(file.text.slice(start))?.[1] ?? path.basename(file.fileName);
  const cause = ts.flattenDiagnosticMessageText(messageText, '\n').split('\n').at(-1).trim();
  return `${subject}: ${cause.replace(/'\{.*?'/g, '{...}')}\n`;
}

// Compiles the programs as if they were in the package's folder, where 'loquet' means that package.
function errors(programs, folder) {
  const texts = new Map(programs.map(([name, text]) => [`${folder}/${name}`, text]));
  const program = load([...texts.keys()], texts);
  const semantic = [...texts.keys()].flatMap((file) => program.getSemanticDiagnostics(program.getSourceFile(file)));
  return [...new Set([...program.getSyntacticDiagnostics(), ...semantic].map(describe))].join('');
}

for (const pair of process.argv.slice(2)) {
  const [old, current] = pair.split(':').map(packageOf);
  const programs = programsOf(old);
  const control = errors(programs, old);
  if (control) throw new Error(`the programs for ${old} do not compile with that release:\n${control}`);
  fs.writeFileSync(pair, errors(programs, current));
}
