/** Bundles the daemon's code. Each entry point has its own file, so that a process loads only what it needs and starts fast. */
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { basename, join, resolve } from 'node:path';
import { type BuildOptions, build, type Metafile, type OutputFile, type Plugin } from 'esbuild';
import manifest from '../package.json' with { type: 'json' };
import { buildVersion } from './build-version.ts';
import type { SourceLineTable } from './source-lines.ts';

/**
 * Reads only the used exports of Node.js modules. A named import reads all exports, and for node:http that loads the client
 * behind `fetch`, which took half of a process's startup.
 */
const builtInModules: Plugin = {
  name: 'built-in modules',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^(node:)?[a-z\d_/]+$/ }, ({ path, kind }) =>
      isBuiltin(path) && kind !== 'require-call' ? { path, namespace: 'built-in', sideEffects: false } : undefined,
    );
    onLoad({ filter: /.*/, namespace: 'built-in' }, ({ path }) => {
      const names = Object.getOwnPropertyNames(process.getBuiltinModule(path)).filter((name) => !/\W|^(\d|default$)/.test(name));
      const get = `/* @__PURE__ */ process.getBuiltinModule('${path}')`;
      const each = names.map((name) => `const _${name} = /* @__PURE__ */ (() => all.${name})(); export { _${name} as ${name} };`);
      return { contents: [`const all = ${get}; export default all;`, ...each].join('\n') };
    });
  },
};

/** Stubs Pino's caller lookup, for which V8 counts the lines of the whole bundle. */
const unusedParts: Plugin = {
  name: 'unused parts',
  setup({ onLoad }) {
    onLoad({ filter: /\/pino\/lib\/caller\.js$/ }, () => ({ contents: 'module.exports = () => undefined;' }));
  },
};

/** Native add-ons are loaded from node_modules, because esbuild cannot bundle them. */
const addOns: Plugin = {
  name: 'native add-ons',
  setup({ onResolve }) {
    // Only LevelDB's native part: resolving the other files takes longer than opening a store.
    onResolve({ filter: /^\.\/binding$/ }, ({ importer }) =>
      importer.includes('/classic-level/') ? { path: 'classic-level/binding.js', external: true } : undefined,
    );
  },
};

/** Embeds the build's version. */
const ownVersion: Plugin = {
  name: 'own version',
  setup({ onLoad }) {
    onLoad({ filter: /\/package\.json$/ }, ({ path }) =>
      path === resolve('package.json')
        ? { contents: JSON.stringify({ name: manifest.name, version: buildVersion() }), loader: 'json' }
        : undefined,
    );
  },
};

const common = {
  bundle: true,
  metafile: true,
  write: false,
  sourcemap: 'external',
  sourcesContent: false,
  format: 'esm',
  platform: 'node',
  target: 'node26',
  minifyWhitespace: true,
  minifySyntax: true,
  logLevel: 'warning',
  external: ['@node-rs/*', 'msgpackr-extract', 'cbor-extract'],
} satisfies BuildOptions;
const plugins = [builtInModules, unusedParts, addOns, ownVersion];

/** These lazy imports are entry points of other builds: see bundlePrograms. */
const programsApart: Plugin = {
  name: 'programs apart',
  setup({ onResolve }) {
    onResolve(
      { filter: /\/(daemon\/linux\/daemon|become-member|frequent|light|commands|upgrade-check)\.ts$/ },
      ({ path, kind }) => (kind === 'dynamic-import' ? { path: `./${basename(path, '.ts')}.js`, external: true } : undefined),
    );
  },
};

/** The scripts among esbuild's outputs, each with its source map. */
function scriptsOf(outputs: OutputFile[]): { script: OutputFile; sourceMap: string }[] {
  return outputs.flatMap((script) => {
    const sourceMap = outputs.find(({ path }) => path === `${script.path}.map`);
    return sourceMap ? [{ script, sourceMap: sourceMap.text }] : [];
  });
}

/** The source files that contribute to the bundles, relative to the project's root. */
export function filesIn({ outputs }: Metafile): string[] {
  const inputs = Object.values(outputs).flatMap((output) => Object.entries(output.inputs));
  return inputs.filter(([, { bytesInOutput }]) => bytesInOutput > 0).map(([file]) => file);
}

/**
 * `entryPoints` maps bundle names to files, relative to the project's root. Removes the chunks of earlier builds from `outdir`.
 * Returns the bundled source files. With `lines`, which the caller writes to `outdir`, stack traces show source lines.
 */
export async function bundle(entryPoints: Record<string, string>, outdir: string, lines?: SourceLineTable): Promise<string[]> {
  const metafile = await writeModules(entryPoints, outdir, lines, { splitting: true });
  for (const file of readdirSync(outdir)) {
    if (file.startsWith('chunk-') && !(`${outdir}/${file}` in metafile.outputs)) rmSync(`${outdir}/${file}`);
  }
  return filesIn(metafile);
}

/** Like `bundle`, but without chunks, each of which would add a millisecond to a start. */
export async function bundleWhole(
  entryPoints: Record<string, string>,
  outdir: string,
  lines: SourceLineTable,
): Promise<string[]> {
  return filesIn(await writeModules(entryPoints, outdir, lines, { splitting: false }));
}

async function writeModules(
  entryPoints: Record<string, string>,
  outdir: string,
  lines: SourceLineTable | undefined,
  { splitting }: Pick<BuildOptions, 'splitting'>,
): Promise<Metafile> {
  const { outputFiles, metafile } = await build({
    ...common,
    // Their order affects the output, and esbuild finds lazy imports in a different order each time.
    entryPoints: Object.fromEntries(Object.entries(entryPoints).sort(([a], [b]) => (a < b ? -1 : 1))),
    outdir,
    splitting,
    // The programs of bundlePrograms get it through run-program.js.
    inject: lines ? ['src/lib/process/source-lines-setup.ts'] : [],
    // Chunks are next to the entry points, because modules find other files by import.meta.url.
    chunkNames: 'chunk-[hash]',
    plugins: [programsApart, ...plugins],
    banner: {
      js: "import { createRequire as createRequireOfBundle } from 'node:module'; const require = createRequireOfBundle(import.meta.url);",
    },
  });
  mkdirSync(outdir, { recursive: true });
  for (const { script, sourceMap } of scriptsOf(outputFiles)) {
    writeFileSync(script.path, script.contents);
    lines?.add(script.path, sourceMap);
  }
  return metafile;
}

/**
 * Bundles long-running and frequently started code. Each becomes one script, NAME.program.js, which can use V8's code cache, and
 * NAME.js, which runs it through run-program.js. Returns the bundled source files, and the entry points that `bundle`
 * must build for lazy imports, except for `parts`, which are inlined. A lazy import that is not inlined has its own copies of modules.
 */
export async function bundlePrograms(
  entryPoints: Record<string, string>,
  outdir: string,
  parts: readonly string[] | 'all',
  lines: SourceLineTable,
): Promise<{ late: Record<string, string>; files: string[] }> {
  const late: Record<string, string> = {};
  const unusedParts = new Set(parts === 'all' ? [] : parts);
  const lateImports: Plugin = {
    name: 'late imports',
    setup({ onResolve }) {
      onResolve({ filter: /^\.\.?\/.*\.ts$/ }, ({ path, kind, resolveDir }) => {
        if (kind !== 'dynamic-import') return undefined;
        const name = basename(path, '.ts');
        const source = join(resolveDir, path);
        unusedParts.delete(name);
        if (parts.includes(name)) return undefined;
        if (name in entryPoints) return { path: `./${name}.js`, external: true };
        if ((late[name] ?? source) !== source)
          throw new Error(`${source} and ${late[name]} would both be ${name}.js: rename one`);
        late[name] = source;
        return { path: `./${name}.js`, external: true };
      });
    },
  };
  const define = { 'import.meta.url': 'importMetaUrl' };
  const { outputFiles, metafile } = await build({
    ...common,
    entryPoints,
    outdir,
    define,
    plugins: [parts === 'all' ? programsApart : lateImports, ...plugins],
  });
  // A renamed part would otherwise load without the code cache, and nothing would fail.
  if (unusedParts.size > 0)
    throw new Error(`no program imports ${[...unusedParts].join(', ')} lazily: correct the list of parts`);
  for (const { script, sourceMap } of scriptsOf(outputFiles)) {
    const { path, text, hash } = script;
    const names: string[] = [];
    // At the end, before the licenses.
    const body = text.replace(/\bexport\{([^{}]*)\};(?=\s*(\/\*!?[^*]*Bundled license|$))/, (_, exported: string) => {
      const pairs = exported.split(',').map((one) => one.split(' as '));
      names.push(...pairs.map(([own, name = own]) => name as string));
      return `return{${pairs.map(([own, name = own]) => `${name}:${own}`).join()}};`;
    });
    const program = path.replace(/\.js$/, '.program.js');
    // V8 compiles a function in parentheses at once. It would parse an arrow function twice.
    const opening = '(async function(require,importMetaUrl){"use strict";';
    writeFileSync(program, `${opening}${body}})`);
    lines.add(program, sourceMap, opening.length);
    const given = names.length > 0 ? `export const{${names.join()}}=` : '';
    // This file changes with the program, which is how an agent detects that its DNS process is outdated.
    writeFileSync(path, `import{runProgram}from"./run-program.js";${given}await runProgram(import.meta.url);// ${hash}\n`);
  }
  return { late, files: filesIn(metafile) };
}
