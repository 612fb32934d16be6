/** A leader that is paused for longer than its lease, or has a slow disk. */
import type { Test } from 'uvu';
import * as assert from 'uvu/assert';
import { delay, systemClock } from '../../../src/lib/time/clock.ts';
import { configMaps } from '../../../src/machinery/resources/resources.ts';
import type { Lab } from '../../support/lab.ts';

const pauseMs = 6_000;
/** The reads queued in the old leader's sockets when it resumes, and those that follow. */
const readsWaiting = 4;
const readsAfter = 4;

/** Tests for a new three-node cluster with in-memory disks, so that the host's disk speed does not matter. */
export function addDegradedLeaderTests(test: Test, lab: Lab): void {
  const namespace = 'default';

  /** Reads through a separate connection. Undefined for an error or no response. */
  async function read(peer: number): Promise<string | undefined> {
    const options = { namespace, signal: AbortSignal.timeout(40_000) };
    const response = await lab.request((client) => client.get(configMaps, 'register', options), peer).catch(() => undefined);
    return response?.data?.value;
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
      await lab.request((client) => client.patch(configMaps, 'register', 'merge', { data: { value } }, options), other);
      return true;
    });
    await delay(systemClock, Math.max(0, pauseMs - (performance.now() - startedMs)));
    const waiting = Array.from({ length: readsWaiting }, () => read(old));
    await lab.dev('resume', String(old));
    const after = Array.from({ length: readsAfter }, () => read(old));
    const responses = (await Promise.all([...waiting, ...after])).filter((seen) => seen !== undefined);
    responses.push(await lab.eventually('a read through it', () => read(old)));
    assert.equal([...new Set(responses)], [value]);
  });

  /** Twice the median that makes a disk slow; src/peer/leader-transfer/slow-disk.ts has the thresholds. */
  const syncMs = 500;
  /** On an overloaded host an election may come first; then the test repeats with the next leader. */
  const slowRoundsMax = 4;

  test('with a slow disk: transfers leadership while writes continue, and accepts writes once its disk has recovered', async () => {
    let writes = 0;
    const write = (peer: number) => lab.createConfigMap(`slow-${++writes}`, peer);

    for (let round = 1; ; round++) {
      const old = await lab.leader();
      const other = (old % 3) + 1;
      await lab.dev('slow-disk', String(old), '--ms', String(syncMs));
      await lab.eventually('another leader', async () => {
        await write(other);
        return (await lab.leader()) === old ? undefined : true;
      });
      const hasTransferred = lab.logged(old, 'LeaderDiskSlow').length > 0;
      await write(other);
      await lab.dev('heal');
      await write(old);
      if (hasTransferred) break;
      assert.ok(round < slowRoundsMax, `peer-${old} lost leadership in round ${round}, but not because of its disk`);
    }
    const listed = await lab.ok(['get', 'configmaps', '-o', 'name']);
    assert.is(listed.split('\n').filter((line) => line.includes('slow-')).length, writes);
  });
}
