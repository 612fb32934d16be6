/** Nodes whose clock differs from the others'. */
import { errorMessage } from '../../../lib/errors.ts';
import type { Problem } from '../../../machinery/diagnosis/problems.ts';
import { clocksDifferId } from '../../backup/index.ts';
import type { Detector } from '../detector.ts';
import type { Facts } from '../facts.ts';

export const clockDetector: Detector = {
  name: 'clocks',
  area: 'clocks',
  resources: [],
  async detect(facts) {
    const hasOthers = (await liveNodes(facts)).length > 1;
    if (!hasOthers) return [];

    const ahead = await facts.slow(clockOffsets);
    const isFarApart = Math.max(...ahead.values()) - Math.min(...ahead.values()) > pruningApartMsMax;
    const hasBackups = isFarApart && (await facts.node.backups()).makers.length > 0;
    return [...wrongClocks(ahead), ...(hasBackups ? [pruningPaused] : [])];
  },
};

const requestTimeoutMs = 5_000;
/** Beyond this, no node prunes backups: with two nodes, nobody knows which clock is right. */
const pruningApartMsMax = 5 * 60_000;

const pruningPaused: Problem = {
  id: clocksDifferId,
  name: 'BackupPruningPaused',
  severity: 'warning',
  about: 'the cluster',
  cause: "old backups are not pruned, because the nodes' clocks differ by over 5 minutes",
  fix: 'correct the clock that the alert ClockWrong names',
  afterMs: 0,
};

async function liveNodes(facts: Facts): Promise<string[]> {
  return (await facts.members()).filter(({ verdict, witness }) => verdict === 'alive' && !witness).map(({ name }) => name);
}

async function clockOffsets(facts: Facts): Promise<Map<string, number>> {
  const { api, clock } = facts.node;
  const path = '/stats/summary?only_cpu_and_memory=true';

  const ahead = new Map<string, number>();
  for (const nodeName of await liveNodes(facts)) {
    const summary = await api.callAgent({ nodeName, path, timeoutMs: requestTimeoutMs }).catch((cause: unknown) => {
      throw new Error(`${nodeName} did not respond: ${errorMessage(cause)}`, { cause });
    });
    const thereMs = Date.parse((summary as { node?: { cpu?: { time?: string } } }).node?.cpu?.time ?? '');
    if (Number.isNaN(thereMs)) throw new Error(`${nodeName} did not report its time`);
    ahead.set(nodeName, thereMs - clock.wallMs());
  }
  return ahead;
}

/** A measurement takes some seconds. */
const apartMsMax = 15_000;

/** `ahead`: each node's clock offset from this node's, in milliseconds. */
export function wrongClocks(ahead: ReadonlyMap<string, number>): Problem[] {
  const sorted = [...ahead.values()].sort((a, b) => a - b);
  // The median is the reference: if this node's clock is wrong, all others differ from it.
  const right = sorted[Math.floor(sorted.length / 2)] ?? 0;
  return [...ahead].flatMap(([name, aheadMs]) => {
    const offMs = aheadMs - right;
    if (Math.abs(offMs) <= apartMsMax) return [];
    return {
      id: `clocks/${name}`,
      name: 'ClockWrong',
      severity: 'warning',
      about: `clock of ${name}`,
      cause: `the clock of ${name} is ${Math.round(Math.abs(offMs) / 1_000)} s ${offMs > 0 ? 'ahead' : 'behind'}`,
      fix: `on ${name}: apt install chrony; certificates and tokens depend on correct time`,
      afterMs: 0,
    };
  });
}
