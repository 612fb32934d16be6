/** A week of one node's usage files: some long-running pods, and those of Jobs that come and go. */
import type { Measured } from '../src/agent/usage-history/entries.ts';
import { UsageHistory } from '../src/agent/usage-history/usage-history.ts';
import { silentLogger } from '../src/lib/logging/logger.ts';
import type { Clock } from '../src/lib/time/clock.ts';

const minuteMs = 60_000;

export async function writeUsage(
  dir: string,
  { pods, jobsEach5Minutes, minutes, startMs }: { pods: number; jobsEach5Minutes: number; minutes: number; startMs: number },
): Promise<UsageHistory> {
  let minute = 0;
  const nowMs = () => startMs + minute * minuteMs;
  const clock = { wallMs: nowMs, monotonicMs: nowMs } as Clock;
  const counters = new Map<string, number>();
  /** Usage varies between workloads, and from minute to minute. */
  const near = (value: number) => value * (0.9 + 0.2 * Math.random());
  const usageOf = (name: string, size: number) => {
    const rxBytes = (counters.get(name) ?? 0) + Math.round(near(size * 10_000));
    counters.set(name, rxBytes);
    return {
      podRef: { name, namespace: 'default', uid: name },
      cpu: { usageNanoCores: near(size * 1e6) },
      memory: { workingSetBytes: near(size * 2 ** 20) },
      network: { name: 'eth0', rxBytes, txBytes: rxBytes },
      'ephemeral-storage': { usedBytes: size * 4_096 },
    };
  };
  const measure = async (): Promise<Measured> => {
    const jobs = minute % 5 === 0 ? Array.from({ length: jobsEach5Minutes }, (_, index) => `job-${index}-${minute}`) : [];
    const running = Array.from({ length: pods }, (_, index) => usageOf(`pod-${index}`, 1 + index * 10));
    const summary = {
      node: { nodeName: 'machine', cpu: { usageNanoCores: near(1e9) }, memory: { workingSetBytes: near(4 * 2 ** 30) } },
      pods: [...running, ...jobs.map((name) => usageOf(name, 5))],
    } as unknown as Measured['summary'];
    return { atMs: nowMs(), summary, pressures: new Map([['', { cpuPressure: near(5), ioPressure: near(2) }]]) };
  };
  const history = new UsageHistory({ nodeName: 'machine', dir, measure, clock, logger: silentLogger });
  for (; minute < minutes; minute++) await history.keep();
  return history;
}
