/**
 * `bash scripts/bench.sh starts`: the CPU time of commands, of bootstrapping a cluster until its node is ready, and of the next
 * start until the daemon responds. Medians of `--rounds N`. A node started before the first round fills the code cache. The first
 * row is wall time, compared with kind's from https://github.com/kubernetes-sigs/kind/issues/2893.
 */
import { parseArgs } from 'node:util';
import { delay, systemClock } from '../src/lib/time/clock.ts';
import { pidOf } from '../src/local-cluster/state/state.ts';
import { execute, Lab } from '../test/support/lab.ts';
import { median } from './measure.ts';
import { ageMs, familyMs } from './process-usage.ts';

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '5' } } });
/** The code cache is written by then: see src/lib/process/run-program.ts. */
const warmMs = 7_000;
/** The time until a single node's API responds, with the image already pulled. */
const kindSeconds = '12.5 to 17.1';
const samples = new Map<string, number[]>();
const waits: number[] = [];
const take = (what: string, ms: number) => samples.set(what, [...(samples.get(what) ?? []), ms]);
const byClock = (what: string) => `${what}, by the clock`;

async function measureCommand(...words: string[]): Promise<void> {
  const beforeMs = familyMs(process.pid);
  const { code, stderr } = await execute('./kontiki', words);
  if (code !== 0) throw new Error(stderr);
  take(`\`kontiki ${words.slice(0, words[0] === 'dev' ? 2 : 1).join(' ')}\``, familyMs(process.pid) - beforeMs);
}

for (let round = 0; round <= Number(values.rounds); round++) {
  const lab = new Lab();
  const daemon = () => pidOf(lab.state.peers[0]!)!;
  try {
    const beganMs = performance.now();
    await lab.up(1);
    const waitedMs = performance.now() - beganMs;
    const [firstMs, firstAgeMs] = [familyMs(daemon()), ageMs(daemon())];
    if (round === 0) {
      await delay(systemClock, warmMs);
      continue;
    }
    take('the first start of a node', firstMs);
    waits.push(waitedMs);
    take(byClock('the first start of a node'), firstAgeMs);
    const config = lab.state.peers[0]!.configFile;
    for (const words of [['--version'], ['version', '--config', config], ['dev', 'status', '--dir', lab.dir]])
      await measureCommand(...words);
    await lab.kontiki('dev', 'stop', '1');
    await lab.kontiki('dev', 'start', '1');
    take('a later start', familyMs(daemon()));
    take(byClock('a later start'), ageMs(daemon()));
  } finally {
    await lab.down();
  }
}
console.log('| until a cluster of one node | time |\n|---|---|');
console.log(`| is Ready, by \`kontiki dev up\` | ${(median(waits) / 1_000).toFixed(1)} s |`);
console.log(`| answers, by \`kind create cluster\` | ${kindSeconds} s |`);
console.log('\n| what | CPU time, or by the clock |\n|---|---|');
for (const [what, all] of samples) console.log(`| ${what} | ${median(all).toFixed(0)} ms |`);
