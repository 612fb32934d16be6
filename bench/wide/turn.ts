/** One group at one size for one contestant, inside the namespaces of one-node/turn.sh. Prints its results as JSON. */
import { globSync, readFileSync, writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { errorMessage, tolerating } from '../../src/lib/errors.ts';
import { bystanders, cpuSeconds, ownChildrenSeconds } from '../one-node/usage.ts';
import { groups } from './groups.ts';
import { openSite } from './site.ts';
import { type Case, type Cost, isSelected, peerLineOf, type Result, type Site, type TurnOptions } from './types.ts';

/** The kernel counts CPU time in steps of 10 ms, so a short read is repeated. */
const repeats = { countMax: 5, secondsMax: 0.5 };
const quiet = { windowMs: 150, cpuSecondsMax: 0.045, windowsMax: 20 };

/** The browser and the S3 server are not the contestant's. */
function nodeCpuSeconds(): number {
  for (const file of globSync('/proc/[0-9]*/comm')) {
    const name = tolerating(['ENOENT', 'ESRCH'], () => readFileSync(file, 'utf8'));
    if (/^(chrom|minio)/.test(name ?? '')) bystanders.add(Number(file.split('/')[2]));
  }
  return cpuSeconds();
}

/** Waits for the work that a change leaves behind. Returns the node's CPU time before its first quiet moment. */
async function untilQuiet(): Promise<number> {
  let usedSeconds = nodeCpuSeconds();
  for (let window = 0; window < quiet.windowsMax; window++) {
    await sleep(quiet.windowMs);
    const nowSeconds = nodeCpuSeconds();
    if (nowSeconds - usedSeconds < quiet.cpuSecondsMax) break;
    usedSeconds = nowSeconds;
  }
  return usedSeconds;
}

function requireMatch(output: string, pattern: string): void {
  const expanded = pattern.replace(/\$(\w+)/g, (_, name: string) => RegExp.escape(process.env[name] ?? `unset $${name}`));
  if (!new RegExp(expanded, 'm').test(output)) throw new Error(`no match of /${expanded}/ in: ${output.slice(-400)}`);
}

async function costOf(site: Site, { isRead, run, before, after, prints }: Case, line: string): Promise<Cost> {
  if (before) {
    await (typeof before === 'string' ? site.sh(before) : before(site));
    await untilQuiet();
  }

  const start = { node: nodeCpuSeconds(), client: ownChildrenSeconds(), requests: site.requests, ms: performance.now() };
  const outputs: string[] = [];
  let seconds: number;
  do {
    outputs.push(await (run ? run(site) : site.sh(line)));
    seconds = (performance.now() - start.ms) / 1_000;
  } while (isRead && outputs.length < repeats.countMax && seconds < repeats.secondsMax);

  const nodeSeconds = isRead ? nodeCpuSeconds() : await untilQuiet();
  const cost = {
    wall: seconds / outputs.length,
    nodeCpu: Math.max(0, nodeSeconds - start.node) / outputs.length,
    clientCpu: (ownChildrenSeconds() - start.client) / outputs.length,
    requests: (site.requests - start.requests) / outputs.length,
  };

  const effect = after ? await site.sh(after) : '';
  for (const output of outputs) requireMatch(output + effect, prints);
  return cost;
}

async function* measure(contestant: string, options: TurnOptions): AsyncGenerator<Result> {
  const group = groups[options.group]!;
  await using stack = new AsyncDisposableStack();
  const site = await openSite(contestant, group, options, stack);
  await group.prepare(site);
  await untilQuiet();

  const last = group.cases.findLastIndex((one) => isSelected(one, options.texts));
  for (const one of group.cases.slice(0, last + 1)) {
    const line = contestant === 'kubernetes' ? peerLineOf(one) : one.line;
    const isWanted = isSelected(one, options.texts);
    if (!line || (!isWanted && one.isRead)) continue;

    const result: Result = await costOf(site, one, line).then(
      (cost) => ({ name: one.line, cost }),
      (error) => ({ name: one.line, failure: errorMessage(error) }),
    );
    const figures = Object.values(result.cost ?? {}).map((value) => value.toFixed(2));
    console.error(`${one.line}: ${result.failure ? `FAILED: ${result.failure}` : figures.join(' ')}`);
    if (isWanted || result.failure) yield result;
  }
}

const [contestant = '', options = ''] = process.argv.slice(2);
writeSync(1, JSON.stringify(await Array.fromAsync(measure(contestant, JSON.parse(options)))));
// The contestant ends with the namespaces.
process.exit();
