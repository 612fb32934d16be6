/** A leader that is paused for longer than its lease. */
import type { Test } from 'uvu';
import * as assert from 'uvu/assert';
import { delay, systemClock } from '../../../src/lib/clock.ts';
import { configMaps, events } from '../../../src/machinery/resources.ts';
import type { Lab } from '../../support/lab.ts';

const pauseMs = 6_000;
/** The reads queued in the old leader's sockets when it resumes, and those that follow. */
const readsWaiting = 4;
const readsAfter = 4;

/** Tests for a new three-node cluster. */
export function addPausedLeaderTests(test: Test, lab: Lab): void {
  const namespace = 'default';

  /** Reads through a separate connection. Undefined for an error or no response. */
  async function read(peer: number): Promise<string | undefined> {
    const options = { namespace, signal: AbortSignal.timeout(40_000) };
    const answer = await lab.ask((client) => client.get(configMaps, 'register', options), peer).catch(() => undefined);
    return answer?.data?.value;
  }

  test('paused: never answers with what was, once another leader has taken a write', async () => {
    await lab.ok(['create', 'configmap', 'register', '--from-literal=value=old']);
    const old = await lab.leader();
    await lab.dev('pause', String(old));
    const startedMs = performance.now();
    const other = (old % 3) + 1;
    const value = 'new';
    await lab.eventually('a write through the others', async () => {
      const options = { namespace, signal: AbortSignal.timeout(20_000) };
      await lab.ask((client) => client.patch(configMaps, 'register', 'merge', { data: { value } }, options), other);
      return true;
    });
    await delay(systemClock, Math.max(0, pauseMs - (performance.now() - startedMs)));
    const waiting = Array.from({ length: readsWaiting }, () => read(old));
    await lab.dev('resume', String(old));
    const after = Array.from({ length: readsAfter }, () => read(old));
    const answers = (await Promise.all([...waiting, ...after])).filter((seen) => seen !== undefined);
    answers.push(await lab.eventually('a read through it', () => read(old)));
    assert.equal([...new Set(answers)], [value]);
  });

  test('paused: its agent noticed that the lease was over, and that it came back', async () => {
    assert.ok([1, 2, 3].some((peer) => lab.logged(peer, 'NodeLeaseLost').length > 0));
    await lab.eventually('the event', async () => {
      const { items } = await lab.ask((client) => client.list(events, { fieldSelector: 'reason=NodeLeaseRegained' }));
      return items.length > 0 || undefined;
    });
  });
}
