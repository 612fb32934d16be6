/** Bundles the dashboard into dist/ui/. Immutable files have a hash in their name, so that browsers cache them. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { build } from 'esbuild';
import { filesIn } from './bundle.ts';

const sourceDir = 'src/ui';

/** Returns the bundled source files. */
export async function bundlePage(outdir: string): Promise<string[]> {
  rmSync(outdir, { recursive: true, force: true });
  mkdirSync(outdir, { recursive: true });
  const { metafile } = await build({
    entryPoints: { main: `${sourceDir}/main.tsx`, style: `${sourceDir}/main.css`, terminal: `${sourceDir}/terminal.ts` },
    outdir,
    entryNames: '[name]-[hash]',
    chunkNames: 'chunk-[hash]',
    bundle: true,
    splitting: true,
    metafile: true,
    format: 'esm',
    platform: 'browser',
    target: 'es2022',
    minify: true,
    legalComments: 'none',
    logLevel: 'warning',
    tsconfig: `${sourceDir}/tsconfig.json`,
    define: { 'process.env.NODE_ENV': '"production"' },
  });
  const names = Object.keys(metafile.outputs).map((path) => basename(path));
  for (const page of ['index.html', 'terminal.html']) {
    const text = readFileSync(`${sourceDir}/${page}`, 'utf8').replace(
      /\/ui\/(\w+)\.(js|css)/g,
      (_, name: string, type: string) => {
        const made = names.find((each) => each.startsWith(`${name}-`) && each.endsWith(`.${type}`));
        if (!made) throw new Error(`${page} names ${name}.${type}, which the build did not make`);
        return `/ui/${made}`;
      },
    );
    writeFileSync(`${outdir}/${page}`, text);
  }
  writeFileSync(`${outdir}/icon.svg`, readFileSync(`${sourceDir}/icon.svg`));
  return filesIn(metafile);
}
