/** `npm run build`: bundles the daemon into dist/ for the launcher. */
import { copyFileSync, globSync, writeFileSync } from 'node:fs';
import { utimes } from 'node:fs/promises';
import { basename } from 'node:path';
import { programText } from '../src/host/linux/perl/programs.ts';
import { bundle, bundlePrograms, bundleWhole } from './bundle.ts';
import { bundlePage } from './bundle-page.ts';
import { generateSchemas } from './generate-schemas.ts';
import { noticesFile, noticesText } from './package/notices.ts';
import { librariesIn, packagesOf } from './package/npm-libraries.ts';
import { SourceLineTable } from './source-lines.ts';

/** The source of the field descriptions of Kubernetes types (generate-schemas.ts). */
const descriptions = ['node_modules/@kubernetes/client-node/package.json'];

export function writePerlPrograms(out: string): void {
  for (const program of globSync('src/host/linux/perl/*.pl')) writeFileSync(`${out}/${basename(program)}`, programText(program));
}

/** `out` is relative to the project's root, which must be the working directory. Returns the bundled npm packages' directories. */
export async function buildProgram(out: string): Promise<string[]> {
  const started = new Date();
  generateSchemas(out);
  const page = await bundlePage(`${out}/ui`);
  const lines = new SourceLineTable();
  const { late, files } = await bundlePrograms(
    {
      daemon: 'src/daemon/linux/daemon.ts',
      'peer-thread': 'src/peer/linux/peer-thread.ts',
      'control-loops': 'src/daemon/linux/controller-thread.ts',
      agent: 'src/agent/main.ts',
      dns: 'src/network/dns/main.ts',
      mirror: 'src/storage/replication/linux/main.ts',
      puller: 'src/images/puller/main.ts',
      frequent: 'src/cli/frequent.ts',
    },
    out,
    [
      'node-commands',
      'member-commands',
      'reset-command',
      'reset',
      'host-cleanup',
      'dev-commands',
      'dev-up',
      'lab',
      'identity',
      'enter',
      'pod-checks',
      'kernel-features',
      'leveldb',
    ],
    lines,
  );
  // Whole, so that a command and its lazy imports share their modules' classes and state.
  const commands = await bundlePrograms({ light: 'src/cli/light.ts', commands: 'src/cli/commands.ts' }, out, 'all', lines);
  // It starts for each volume. Its V8 flags rule out the code cache of programs.
  const capture = await bundleWhole({ 'volume-backup': 'src/storage/capture/capture-process.ts' }, out, lines);
  const others = await bundle(
    {
      ...late,
      // Not one of the programs above: the code cache costs memory.
      witness: 'src/daemon/witness/linux/start.ts',
      backup: 'src/cluster/backup/linux/backup-process.ts',
      parsers: 'src/daemon/linux/parsers.ts',
      'upgrade-check': 'src/cli/nodes/upgrade-check.ts',
    },
    out,
    lines,
  );
  // It starts for each search, and each further file would cost it a millisecond.
  const search = await bundleWhole({ 'log-search': 'src/agent/server/log-search/thread.ts' }, out, lines);
  const starters = await bundleWhole({ 'run-program': 'src/lib/process/run-program.ts', main: 'src/cli/main.ts' }, out, lines);
  lines.write(out);
  writePerlPrograms(out);
  for (const program of globSync(['src/network/ingress/*.lua', 'scripts/package/client.cjs'])) {
    copyFileSync(program, `${out}/${basename(program)}`);
  }

  const packages = packagesOf([
    ...files,
    ...commands.files,
    ...capture,
    ...search,
    ...others,
    ...starters,
    ...page,
    ...descriptions,
  ]);
  writeFileSync(`${out}/${noticesFile}`, noticesText(librariesIn(packages)));

  // The launcher and the tests build again if a source is newer than this file. It is bundled last, so a failed build stays outdated.
  await utimes(`${out}/main.js`, started, started);
  return packages;
}

if (import.meta.main) await buildProgram('dist');
