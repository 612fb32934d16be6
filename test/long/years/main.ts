/**
 * `npm run test:long -- years [--seed 7 --events 12 --minutes 60]`: a five-node cluster with applications goes through years of
 * incidents, each repaired only as docs/user describes. At the end all acknowledged data exists, or was reported as lost.
 * `--only 5` repeats a seed's fifth event, after a backup if it needs one. Event names, such as `wrong-clock`, restrict the
 * choice. `--keep` keeps the cluster after a failure.
 */
import { copyFileSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { seededRandom } from '../../../src/lib/random.ts';
import { version } from '../../../src/lib/version.ts';
import { Lab } from '../../support/lab.ts';
import { copyAsVersion } from '../../support/programs.ts';
import { postgres } from '../applications/cases/postgres.ts';
import { redis } from '../applications/cases/redis.ts';
import { backup, events } from './all.ts';
import { Owner } from './owner.ts';
import { pages } from './pages.ts';
import { planYear } from './plan.ts';

const applications = [postgres, redis, pages];
const nodes = 5;
/** The disk is in memory. Images and volumes take much of it. */
const diskMiB = 3_000;
const countMax = 365;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: 'string' },
    events: { type: 'string' },
    minutes: { type: 'string' },
    only: { type: 'string' },
    keep: { type: 'boolean', default: false },
  },
});
const seed = Number(values.seed ?? Date.now() % 100_000);
const minutes = Number(values.minutes ?? Number.POSITIVE_INFINITY);
const unknown = positionals.filter((name) => !(name in events));
const kinds = positionals.length > 0 ? positionals.flatMap((name) => events[name] ?? []) : Object.values(events);
if (kinds.some(({ needsBackup }) => needsBackup) && !kinds.includes(backup)) kinds.push(backup);
const count = Number(values.events ?? (values.minutes ? countMax : kinds.length));
const only = values.only === undefined ? undefined : Number(values.only);
const usable = Number.isInteger(seed) && minutes > 0 && Number.isInteger(count) && count > 0 && count <= countMax;
if (!usable || unknown.length > 0 || (only !== undefined && !(only >= 1 && only <= count))) {
  console.error('usage: npm run test:long -- years [--seed S] [--events COUNT] [--minutes M] [--only NUMBER] [--keep] [EVENT …]');
  console.error(`events: ${Object.keys(events).join(', ')}`);
  process.exit(2);
}

const planned = planYear(kinds, { seed, count, nodeCount: nodes, backup });
const chosen = planned.filter(({ number, event }) => {
  if (only === undefined || number === only) return true;
  return planned[only - 1]?.event.needsBackup && event === backup && number < only;
});
const seconds = (sinceMs: number) => `${((performance.now() - sinceMs) / 1000).toFixed(0)} s`;
const dateOf = (day: number) => new Date(Date.UTC(2027, 0, 1 + day)).toISOString().slice(0, 10);
const startMs = performance.now();
const repeat = (number: number) =>
  `npm run test:long -- years --seed ${seed} --events ${count} --only ${number} ${positionals.join(' ')}`.trimEnd();

const lab = new Lab();
// A copy, so that a rebuild during the run has no effect.
const owner = new Owner(lab, nodes, copyAsVersion(version, join(lab.dir, 'program')));
let current = 0;
try {
  console.log(`seed ${seed}, ${chosen.length} events`);
  await owner.begin(diskMiB);
  await owner.install(applications);
  await owner.allIsWell();
  console.log(`${dateOf(0)}   ${nodes} nodes with ${applications.map(({ name }) => name).join(', ')} (${seconds(startMs)})`);
  for (const { number, day, event, nodeIndex, seed: own } of chosen) {
    if (performance.now() - startMs > minutes * 60_000) break;
    current = number;
    const victim = owner.nodes[nodeIndex - 1]!;
    const beginMs = performance.now();
    console.log(`${dateOf(day)}   ${number}. ${event.name} (${victim.name}; ${event.manual})`);
    const remark = await event.happen(owner, victim, seededRandom(own));
    const typedMs = performance.now();
    await owner.allIsWell();
    console.log(
      `             well again ${seconds(typedMs)} after the last command, ${seconds(beginMs)} in all${remark ? `: ${remark}` : ''}`,
    );
  }
  current = 0;
  for (const user of owner.users) console.log(`${user.application.name}: ${await user.end()}, all there`);
  console.log(`seed ${seed} passed (${seconds(startMs)})`);
} catch (error) {
  process.exitCode = 1;
  console.log(`seed ${seed} FAILED: ${error instanceof Error ? error.message : error}`);
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-years-'));
  for (const { name, logFile } of lab.state.peers) copyFileSync(logFile, join(dir, `${name}.log`));
  const { stdout, stderr } = await lab.kubectl(['describe', 'pods', '--all-namespaces', '--request-timeout=20s']);
  writeFileSync(join(dir, 'pods.txt'), stdout + stderr);
  console.log(`logs: ${dir}${current ? `; this event alone: ${repeat(current)}` : ''}`);
} finally {
  await owner.end();
  if (values.keep && process.exitCode) console.log(`the cluster is still there: ./kontiki dev status --dir ${lab.dir}`);
  else await lab.down();
}
