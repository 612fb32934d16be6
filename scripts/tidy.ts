/** Checks what the linter cannot: dependencies between modules and files, file sizes, names, and unfinished work. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, normalize } from 'node:path';
import { isAboveHost, systemUses } from './host-rule.ts';
import { hasOwnHttpClient } from './http-rule.ts';
import { linesWithOldKeys } from './old-keys.ts';
import { bypassesEscaping } from './output-rule.ts';
import { perlProblem } from './perl-rule.ts';
import { destroysData, linesRemovingTrees, removalModule, removalPage } from './removals.ts';
import { linesParsingMessages, messageParsers } from './sentences.ts';
import { directFileCalls } from './user-files-rule.ts';

/** What the agent process runs besides pods. Other modules import only their index.ts. */
const nodeSubsystems = ['network', 'storage', 'images'];

const belowCluster = [
  ...['lib', 'host', 'machinery', 'protocols', 'store', 'consensus', 'gossip', 'transport', 'api', 'scheduler', 'controllers'],
  ...['backup', 'history', ...nodeSubsystems],
  ...['agent', 'why', 'what-if', 'config', 'records', 'data-dir', 'peer', 'rpc'],
];

/** What each module of src may import besides itself. docs/contributing/architecture.md has the same table. */
const allowedImports: Record<string, string[]> = {
  lib: [],
  host: ['lib'],
  consensus: ['lib'],
  gossip: ['lib', 'machinery', 'consensus', 'transport', 'records'],
  transport: ['lib', 'host'],
  store: ['lib'],
  backup: ['lib'],
  history: ['lib', 'machinery', 'store'],
  machinery: ['lib'],
  protocols: ['lib', 'machinery'],
  routing: ['lib', 'machinery'],
  cel: ['lib', 'machinery'],
  api: ['lib', 'machinery', 'protocols', 'routing', 'cel', 'store', 'history', 'backup'],
  scheduler: ['lib', 'machinery', 'cel'],
  controllers: ['lib', 'machinery', 'protocols', 'routing'],
  network: ['lib', 'host', 'machinery', 'protocols', 'routing'],
  storage: ['lib', 'host', 'machinery', 'protocols', 'backup'],
  images: ['lib', 'host', 'machinery'],
  agent: ['lib', 'backup', 'host', 'machinery', 'protocols', 'routing', ...nodeSubsystems],
  compose: ['lib', 'machinery', 'routing'],
  'compose-engine': ['lib', 'machinery', 'compose'],
  why: ['lib', 'host', 'machinery', 'routing', 'scheduler', 'controllers', 'network', 'images'],
  'what-if': ['lib', 'machinery', 'scheduler', 'controllers', 'images', 'why'],
  config: ['lib', 'backup', 'host', 'machinery', 'scheduler'],
  records: ['lib', 'host', 'machinery', 'store'],
  'data-dir': ['lib', 'host', 'machinery', 'store', 'consensus', 'transport', 'config', 'records'],
  peer: [
    'lib',
    'host',
    'machinery',
    'store',
    'consensus',
    'gossip',
    'transport',
    'storage',
    'images',
    'config',
    'records',
    'data-dir',
    'rpc',
  ],
  rpc: ['lib', 'host', 'machinery', 'records'],
  cluster: [...belowCluster, 'routing'],
  'restore-engine': ['lib', 'machinery', 'backup', 'history', 'scheduler', 'controllers', 'cluster'],
  doctor: [...belowCluster, 'cluster'],
  daemon: [...belowCluster, 'cluster'],
  'local-cluster': ['lib', 'host', 'machinery', 'config', 'records', 'data-dir', 'rpc', 'cluster', 'daemon'],
  'migrate-engine': ['lib', 'machinery', 'routing', 'backup', 'history', 'storage', 'restore-engine'],
  cli: [
    'migrate-engine',
    'local-cluster',
    'lib',
    'scheduler',
    'network',
    'routing',
    'images',
    'storage',
    'backup',
    'history',
    'host',
    'machinery',
    'compose',
    'compose-engine',
    'restore-engine',
    'config',
    'records',
    'data-dir',
    'peer',
    'rpc',
    'cluster',
    'doctor',
    'daemon',
  ],
  // Runs in browsers: only files that need neither Node nor the types of Kubernetes.
  ui: ['lib', 'machinery', 'history'],
};
/** Calls carry these modules' types, the CLI prints them, and the configuration fills them. */
const typeOnly: Record<string, string[]> = {
  rpc: ['consensus', 'backup', 'history', 'store', 'config', 'data-dir', 'why', 'what-if'],
  cli: ['consensus', 'why', 'what-if'],
  'restore-engine': ['storage'],
  'migrate-engine': ['what-if'],
  config: ['images'],
};

/** The CLI imports only their cli.ts files. An index.ts would load the daemon's parts, and slow down every command. */
const daemonModules = ['cluster', 'daemon', 'peer', 'records', 'data-dir'];
const commandModules = ['cli', 'local-cluster'];

/** Only the CLI, the witness and helper processes may use node:child_process. The daemon and the agent have descriptors that children would inherit. */
const spawnModule = 'src/host/linux/processes/spawn.ts';
const plainSpawners = [
  spawnModule,
  // Its child closes the inherited files itself.
  'src/lib/net/lookup-process.ts',
  'src/cli/',
  'src/local-cluster/',
  'src/migrate-engine/',
  'src/machinery/commands/',
  'src/doctor/',
  'src/daemon/witness/',
  'src/storage/local/disk-guard.ts',
  'src/storage/replication/linux/',
  'src/images/layers/file-metadata.ts',
];
const plainSpawn = /\b(spawn|fork|exec|execFile)(Sync)?\b[^{};]*\} from 'node:child_process'/;

const linesMax = 500;
const bannedNames = new Set(['utils', 'helpers', 'common', 'misc', 'manager', 'util', 'helper']);
const leftovers = /\b(TODO|FIXME|XXX|HACK)\b|\.(skip|only)\(|@ts-(ignore|nocheck|expect-error)|biome-ignore(?! \S+: \S)/;

const problems: string[] = [];

function filesBelow(dir: string): string[] {
  return readdirSync(dir, { withFileTypes: true }).flatMap((entry) => {
    const path = join(dir, entry.name);
    return entry.isDirectory() ? filesBelow(path) : [path];
  });
}

/** The files of src that each file imports, types included. */
const imported = new Map<string, string[]>();

/** Only this file and its parts may use a YAML parser, so that YAML means the same everywhere. */
const yamlReader = 'src/machinery/bodies/yaml-text.ts';
const yamlReaderParts = [yamlReader, 'src/machinery/bodies/yaml-lexemes.ts', 'src/machinery/bodies/yaml-nodes.ts'];

function checkImports(file: string, text: string): void {
  const targets: string[] = [];
  imported.set(file, targets);
  const moduleName = file.split('/')[1] as string;
  for (const [statement, , target] of text.matchAll(/^(import|export)\b[^;]*?from '([^']+)'|import\('([^']+)'\)/gm)) {
    const specifier = target ?? /import\('([^']+)'\)/.exec(statement)?.[1] ?? '';
    if (!specifier.startsWith('.')) {
      const libp2p = /^(@?libp2p|@chainsafe\/libp2p|@multiformats\/multiaddr)/.test(specifier);
      if (libp2p && moduleName !== 'transport') problems.push(`${file}: only transport may import ${specifier}`);
      const parsesYaml = specifier === 'yaml' && !/^import \{ stringify\b[^,]*\}/.test(statement);
      if (parsesYaml && !yamlReaderParts.includes(file)) problems.push(`${file}: only ${yamlReader} parses YAML`);
      continue;
    }
    const path = normalize(join(dirname(file), specifier));
    targets.push(path);
    const other = path.startsWith('src/') ? path.split('/')[1] : undefined;
    if (other === undefined || other === moduleName) continue;
    const allowed =
      allowedImports[moduleName]?.includes(other) ||
      (statement.startsWith('import type') && typeOnly[moduleName]?.includes(other));
    if (!allowed) problems.push(`${file}: ${moduleName} may not import ${other} (${specifier})`);
    // A dynamic import names its file, because that of an index would load the whole module.
    if (nodeSubsystems.includes(other) && target !== undefined && path !== `src/${other}/index.ts`)
      problems.push(`${file}: export what it needs of ${path} from src/${other}/index.ts, and import that`);
    // `kontiki up` starts the daemon by a dynamic import of its entry point.
    const isEntry = basename(path) === 'cli.ts' || (other === 'daemon' && target === undefined);
    if (commandModules.includes(moduleName) && daemonModules.includes(other) && !isEntry)
      problems.push(`${file}: export what the CLI needs of ${path} from the cli.ts of its module or feature, and import that`);
  }
}

/**
 * For each directory of src: its files and subdirectories, the siblings that each imports, and an example import. Entries in a
 * cycle can only be understood together, even if they share only types.
 */
function importGraphs(): Map<string, Map<string, Map<string, string>>> {
  const dirs = new Map<string, Map<string, Map<string, string>>>();
  for (const [file, targets] of imported) {
    for (const target of targets) {
      const from = file.split('/');
      const to = target.split('/');
      const depth = from.findIndex((part, index) => part !== to[index]);
      if (depth < 0) continue;
      const parts = dirs.get(from.slice(0, depth).join('/')) ?? new Map<string, Map<string, string>>();
      const part = parts.get(from[depth] as string) ?? new Map<string, string>();
      part.set(to[depth] as string, `${file} -> ${target}`);
      dirs.set(from.slice(0, depth).join('/'), parts.set(from[depth] as string, part));
    }
  }
  return dirs;
}

/** Finds at least one cycle in each strongly connected component, as a list of imports. */
function importCycles(): string[][] {
  const found: string[][] = [];
  for (const parts of importGraphs().values()) {
    const done = new Set<string>();
    const importPath: string[] = [];
    const visit = (part: string): void => {
      const at = importPath.indexOf(part);
      const cycle = at < 0 ? [] : importPath.slice(at);
      if (at >= 0) found.push(cycle.map((from, index) => parts.get(from)?.get(cycle[index + 1] ?? part) ?? ''));
      if (at >= 0 || done.has(part)) return;
      importPath.push(part);
      for (const target of parts.get(part)?.keys() ?? []) visit(target);
      importPath.pop();
      done.add(part);
    };
    for (const part of parts.keys()) visit(part);
  }
  return found;
}

for (const file of filesBelow('src').filter((path) => /\.tsx?$/.test(path) && !path.endsWith('.d.ts'))) {
  const text = readFileSync(file, 'utf8');
  // Blank lines are free, so that functions are written in paragraphs.
  const lines = text.split('\n').filter((line) => line !== '').length;
  const name = basename(file).replace(/\.tsx?$/, '');
  if (!allowedImports[file.split('/')[1] as string])
    problems.push(`${file}: unknown module; add it to scripts/tidy.ts and docs/contributing/architecture.md`);
  if (lines > linesMax) problems.push(`${file}: ${lines} lines exceed the limit of ${linesMax}; split the file`);
  if (!/^[a-z0-9]+(-[a-z0-9]+)*$/.test(name)) problems.push(`${file}: the file name must be kebab-case`);
  if (bannedNames.has(name)) problems.push(`${file}: "${name}" is too generic; name the file after its content`);
  if (text.includes('...{'))
    problems.push(`${file}: spreading an object literal hides misspelled keys from the type checker; inline its fields`);
  checkImports(file, text);
  if (plainSpawn.test(text) && !plainSpawners.some((path) => file.startsWith(path)))
    problems.push(`${file}: start processes with ${spawnModule}, so that they inherit only their stdio`);
  if (hasOwnHttpClient(file, text))
    problems.push(`${file}: use src/lib/http for requests; if they never leave the cluster, list it in scripts/http-rule.ts`);
  if (bypassesEscaping(file, text))
    problems.push(`${file}: print through src/cli/terminal/streams.ts, or see scripts/output-rule.ts`);
  for (const use of isAboveHost(file) ? systemUses(file, text, (path) => readFileSync(path, 'utf8')) : [])
    problems.push(`${file}: uses ${use}; take it from the Host, or move the code to a directory named linux`);
  for (const name of directFileCalls(file, text))
    problems.push(`${file}: ${name} could hang on a user's file system; use userFiles, or see scripts/user-files-rule.ts`);
  for (const line of linesWithOldKeys(file, text))
    problems.push(
      `${file}:${line}: write node, fix or failure; only a codecs.ts has the released keys machine, cure and trouble`,
    );
  const reads = linesParsingMessages(text);
  if (reads.length === 0 && messageParsers[file])
    problems.push(`${file} no longer parses message text; remove it from the list in scripts/sentences.ts`);
  for (const line of messageParsers[file] ? [] : reads) {
    problems.push(`${file}:${line}: parses message text; use an error code or a field (see scripts/sentences.ts)`);
  }
  for (const [view, writer] of text.matchAll(/\b(?:RecordOf|RunOf)<'([^']+)'>/g))
    if (file !== `src/agent/${writer}`) problems.push(`${file}: ${view} belongs to ${writer} (src/agent/pod-facts/record.ts)`);
}

for (const file of filesBelow('src').filter((path) => /\.(tsx?|p[lm]|sh|lua)$/.test(path))) {
  const problem = perlProblem(file, readFileSync(file, 'utf8'));
  if (problem) problems.push(`${file}: ${problem}`);
}

const listedRemovals = readFileSync(removalPage, 'utf8');
for (const file of filesBelow('src').filter((path) => /\.(tsx?|pl|sh|lua)$/.test(path) && path !== removalModule)) {
  const text = readFileSync(file, 'utf8');
  for (const line of linesRemovingTrees(text))
    problems.push(`${file}:${line}: only ${removalModule} may delete recursively; call it`);
  if (destroysData(text) && !listedRemovals.includes(`\`${file}\``))
    problems.push(`${file} destroys data: add it to ${removalPage}, with the condition that authorizes it`);
}
for (const [, file = ''] of listedRemovals.matchAll(/`(src\/[\w./-]+)`/g)) {
  if (!statSync(file, { throwIfNoEntry: false })) problems.push(`${removalPage} lists ${file}, which does not exist`);
}

for (const cycle of importCycles()) {
  problems.push(`${cycle.join(', ')}: import cycle; move the shared code to a file that both import`);
}

for (const file of ['src', 'test', 'bench', 'scripts']
  .flatMap(filesBelow)
  .filter((path) => /\.tsx?$/.test(path) && path !== 'scripts/tidy.ts')) {
  const text = readFileSync(file, 'utf8');
  text.split('\n').forEach((line, index) => {
    if (leftovers.test(line)) problems.push(`${file}:${index + 1}: unfinished work, or a disabled test or check: ${line.trim()}`);
  });
}

/** Directories of test/unit that test several modules of src, scripts, or the tools of long tests. */
const otherTests = ['test/unit/long', 'test/unit/scripts', 'test/unit/release', 'test/unit/docs', 'test/unit/input-growth'];

for (const file of filesBelow('test/unit').filter((path) => path.endsWith('.test.ts'))) {
  const tested = dirname(file).replace('test/unit', 'src');
  if (otherTests.some((dir) => file.startsWith(`${dir}/`)) || statSync(tested, { throwIfNoEntry: false })) continue;
  problems.push(`${file}: test/unit mirrors src, but ${tested} does not exist`);
}

for (const moduleName of Object.keys(allowedImports)) {
  const readme = `src/${moduleName}/README.md`;
  if (!statSync(readme, { throwIfNoEntry: false })) problems.push(`${readme} is missing`);
}

const dependencies = JSON.parse(readFileSync('package.json', 'utf8')) as Record<
  'dependencies' | 'devDependencies',
  Record<string, string>
>;
const documented = readFileSync('docs/contributing/dependencies.md', 'utf8');
for (const name of [...Object.keys(dependencies.dependencies), ...Object.keys(dependencies.devDependencies)]) {
  if (!documented.includes(`\`${name}\``)) problems.push(`docs/contributing/dependencies.md does not list ${name}`);
}

for (const problem of problems) console.error(problem);
console.log(problems.length === 0 ? 'tidy' : `${problems.length} problems`);
process.exitCode = problems.length === 0 ? 0 : 1;
