/** Runs a table with one version of kubectl, in a cluster of its own. */

import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { kubectlHome } from '../../support/kubectl.ts';
import { kubectls } from '../../support/kubectl-versions.ts';
import { startCluster } from './cluster.ts';
import { expectedOf, type Outcome, type Row, shown } from './transcript.ts';

const rowSecondsMax = 60;
const here = new URL('.', import.meta.url).pathname;

const files = new Map(kubectls().map((file) => [basename(file).replace('kubectl.', ''), file]));
/** The kubectl versions on this host, for example `1.27`. */
export const programs = [...files.keys()];

export const tableNames = readdirSync(join(here, 'tables')).map((file) => basename(file, '.txt'));
export const tableFile = (name: string) => join(here, 'tables', `${name}.txt`);
export const readTable = (name: string) => readFileSync(tableFile(name), 'utf8');

/** Each row's output in table format; undefined for rows that are not for this version, or not `wanted`. */
export async function runTable(rows: Row[], version: string, wanted = (_row: Row) => true): Promise<(string | undefined)[]> {
  const dir = await mkdtemp(join(tmpdir(), 'kontiki-conformance-'));
  // Field managers and user agents derive from the binary's name.
  mkdirSync(join(dir, 'bin'));
  symlinkSync(files.get(version) as string, join(dir, 'bin', 'kubectl'));
  cpSync(join(here, 'manifests'), join(dir, 'files'), { recursive: true });
  mkdirSync(join(dir, 'pod'));
  const cluster = await startCluster(join(dir, 'pod'));
  const home = await kubectlHome(cluster);
  const needed = rows.filter((row) => expectedOf(row, version) !== undefined && wanted(row));
  try {
    await runRows(needed, dir, home.env);
    return rows.map((row) => (needed.includes(row) ? shown(outcomeOf(join(dir, 'rows', `${row.line}`))) : undefined));
  } finally {
    await home.close();
    await cluster.close();
    await rm(dir, { recursive: true });
  }
}

/** Runs the rows in order from one shell: a spawn from this large process takes as long as kubectl itself. */
async function runRows(rows: readonly Row[], dir: string, env: NodeJS.ProcessEnv): Promise<void> {
  mkdirSync(join(dir, 'rows'));
  const steps = rows.map(({ line, command }) => {
    const file = join(dir, 'rows', `${line}`);
    writeFileSync(file, command);
    return `timeout ${rowSecondsMax} sh ${file} </dev/null >${file}.out 2>${file}.err; echo $? >${file}.code`;
  });
  const script = [`cd ${dir}/files`, `PATH=${dir}/bin:/usr/bin`, ...steps].join('\n');
  await promisify(execFile)('sh', ['-c', script], { env });
}

function outcomeOf(file: string): Outcome {
  const read = (part: string) => readFileSync(`${file}.${part}`, 'utf8');
  return { code: Number(read('code')), out: read('out'), err: read('err') };
}

/** Calls `work` for each item in order, with limited concurrency. */
export async function spread<T>(items: readonly T[], atOnce: number, work: (item: T) => Promise<void>): Promise<void> {
  const waiting = items.values();
  const take = async () => {
    for (const item of waiting) await work(item);
  };
  await Promise.all(Array.from({ length: atOnce }, take));
}
