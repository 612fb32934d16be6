import { PassThrough } from 'node:stream';
import * as assert from 'uvu/assert';
import { DashboardSessions, pagePrefix } from '../../../../src/api/access/tokens/page-sessions.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { MemoryCluster } from '../memory-cluster.ts';

const day = 86_400_000;
const { signal } = new AbortController();

async function setUp() {
  const [clock, store] = [new ManualClock(), await MemoryCluster.open()];
  const sessions = new DashboardSessions({ store, clock });
  return { clock, store, sessions, open: (name: string) => sessions.open(name, { token: name }, signal) };
}

test('a sign-in on a node with a wrong clock ends no other session', async () => {
  const { clock, sessions, open } = await setUp();
  const secret = await open('ann');
  for (const offMs of [100 * day, -100 * day]) {
    clock.offMs = offMs;
    await open('bob');
  }
  clock.offMs = 0;
  assert.equal(await sessions.identityOf(secret, signal), { token: 'ann' });
});

test('a shell closes with its session, and with no other', async () => {
  const { sessions, open } = await setUp();
  const shells = [new PassThrough(), new PassThrough()];
  sessions.closeWithSession(await open('ann'), shells[0]!);
  sessions.closeWithSession(await open('bob'), shells[1]!);
  await sessions.endAll('ann', signal);
  assert.equal(
    shells.map(({ destroyed }) => destroyed),
    [true, false],
  );
});

test('a sign-in deletes the sessions that have ended', async () => {
  const { clock, store, open } = await setUp();
  await open('ann');
  await clock.advance(8 * day);
  await open('bob');
  assert.is(store.list(pagePrefix).records.length, 1);
});

test("a sign-in ends with its spare codes and their sessions, and the user's other sign-ins stay", async () => {
  const { sessions, open } = await setUp();
  const [first, other] = [await open('ann'), await open('ann')];
  const second = (await sessions.redeem((await sessions.issueSpareCode(first, signal))!, signal))!;
  const spare = (await sessions.issueSpareCode(second, signal))!;
  assert.equal(sessions.signInOf(second), sessions.signInOf(first));
  assert.is.not(sessions.signInOf(other)?.handoverKey, sessions.signInOf(first)?.handoverKey);

  assert.is(await sessions.end([sessions.signInOf(second)!.id], signal), 2);
  assert.not(await sessions.identityOf(first, signal));
  assert.not(await sessions.redeem(spare, signal));
  assert.not(await sessions.issueSpareCode(second, signal));
  assert.ok(await sessions.identityOf(other, signal));
});

test.run();
