/** Real consensus and real files, with both threads in this one. Messages between them keep their order, and take any time. */
import { setImmediate as round } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { BorrowedLog, ConsensusNode, type Entry, FileLogStorage } from '../../../../src/consensus/index.ts';
import { linuxHost } from '../../../../src/host/linux/index.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { type Random, seededRandom } from '../../../../src/lib/random.ts';
import { LogBorrower, LogLender } from '../../../../src/peer/log/log-loan.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { newDir, removeDirs } from '../../consensus/log-files.ts';

test.after(removeDirs);

const textOf = ({ data }: Entry) => Buffer.from(data).toString();

/** Runs tasks in order, each a few event loop turns later. Resolves with the task's result. */
function channel(random: Random) {
  let last: Promise<unknown> = Promise.resolve();
  return <T>(arrive: () => T): Promise<Awaited<T>> => {
    const rounds = random.int(3);
    const arrived = last.then(async () => {
      for (let left = rounds; left >= 0; left--) await round();
      return { result: arrive() };
    });
    last = arrived;
    return arrived.then(({ result }) => result) as Promise<Awaited<T>>;
  };
}

async function loneNode(random: Random, dir = newDir(), applied: Entry[] = []) {
  const clock = new ManualClock();
  const [toPeer, toMain] = [channel(random), channel(random)];
  const world = {
    isFast: true,
    writeMs: 0,
    applying: undefined as Promise<void> | undefined,
    borrowed: 0,
    failures: [] as unknown[],
  };
  const storage = await FileLogStorage.open(dir, { segmentBytes: 16_384, mayBlock: () => random.int(2) === 0 });
  const apply = (entries: Entry[]) => {
    for (const entry of entries) assert.is(entry.index, applied.push(entry));
  };
  const node = new ConsensusNode({
    ...{ id: 'a', bootstrap: true, storage, clock, random, logger: silentLogger, logEntriesMax: 10 },
    network: { send: () => false, onFrame: () => undefined },
    stateMachine: {
      apply: async (entries: Entry[]) => void toMain(() => apply(entries)).catch((error) => world.failures.push(error)),
      durable: () => ({ index: applied.length, term: applied.at(-1)?.term ?? 0 }),
    } as never,
    onFatal: (error) => world.failures.push(error),
  });
  await node.start();
  await clock.until(() => node.status().role === 'leader', 'it leads');
  const lender = new LogLender({ node, storage, isFast: () => world.isFast, immediate: linuxHost().immediate });
  const call = async <T>(work: () => Promise<T>) => {
    const result = await toPeer(work);
    return toMain(() => result);
  };
  const request = <T>(work: () => Promise<T>) => {
    borrower.giveBack();
    return call(work);
  };
  let fakeNowMs = 0;
  // Each clock read takes as long as a write.
  const readClock = () => {
    fakeNowMs += world.writeMs;
    return clock.monotonicMs() + fakeNowMs;
  };
  const borrower: LogBorrower = new LogBorrower({
    propose: (data) => request(() => node.propose(data)),
    proposeAndBorrow: (data) => call(() => lender.lend(node.propose(data))),
    open: (loan) => new BorrowedLog(loan),
    giveBack: (returned) => void toPeer(() => lender.takeBack(structuredClone(returned))),
    applied: () => applied.length,
    apply: async (entry) => {
      world.borrowed++;
      apply([entry]);
      await world.applying;
    },
    clock: { monotonicMs: readClock } as never,
  });
  /** Whether the main thread has written it. */
  const isBorrowed = async (text: string) => {
    const before = world.borrowed;
    await borrower.propose(Buffer.from(text));
    return world.borrowed > before;
  };
  const stop = async () => {
    await node.stop();
    await storage.close();
    await toMain(() => undefined);
    assert.equal(world.failures, []);
  };
  return { dir, applied, clock, world, node, borrower, request, isBorrowed, stop };
}

test('writes by both threads, other requests and crashes in any order lose nothing and repeat nothing', async () => {
  let borrowed = 0;
  for (let seed = 1; seed <= 8; seed++) {
    const random = seededRandom(seed);
    let host = await loneNode(random);
    const confirmed: string[] = [];
    let count = 0;
    const write = async (isOnly: boolean) => {
      const { borrower, request, node } = host;
      const text = `${++count} ${'x'.repeat(random.int(random.int(20) === 0 ? 20_000 : 1_000))}`;
      await (isOnly ? borrower.propose(Buffer.from(text)) : request(() => node.propose(Buffer.from(text))));
      confirmed.push(text);
    };
    for (let step = 0; step < 150; step++) {
      const { request, node, clock, dir, applied } = host;
      const choice = random.int(30);
      if (choice === 0) {
        await host.stop();
        borrowed += host.world.borrowed;
        // The store has lost all that the log still has.
        host = await loneNode(random, dir, applied.slice(0, node.status().firstIndex - 1));
      } else if (choice === 1) await clock.advance(3_000);
      else if (choice === 2) assert.is((await request(async () => node.status())).lastIndex >= applied.length, true);
      else if (choice < 7) await Promise.all([write(true), round().then(() => write(random.int(2) === 0))]);
      else await write(true);
    }
    await write(false);
    await host.stop();
    borrowed += host.world.borrowed;
    const written = host.applied.filter(({ kind }) => kind === 'normal').map(textOf);
    assert.equal(written.toSorted(), confirmed.toSorted(), `seed ${seed}`);
    assert.ok(host.node.status().firstIndex > host.applied.length - 40, 'the log is compacted');
  }
  assert.ok(borrowed > 400, `${borrowed} writes of the borrower`);
});

test('the log is not lent while there is another member, and again when that has gone', async () => {
  const { node, request, isBorrowed, stop } = await loneNode(seededRandom(1));
  assert.equal([await isBorrowed('1'), await isBorrowed('2')], [false, true]);
  await request(() => node.changeMembership({ type: 'addLearner', peer: 'b' }));
  assert.equal([await isBorrowed('3'), await isBorrowed('4')], [false, false]);
  await request(() => node.changeMembership({ type: 'remove', peer: 'b' }));
  assert.equal([await isBorrowed('5'), await isBorrowed('6')], [false, true]);
  await stop();
});

test('consensus refuses to write while its log is lent, and still confirms its leadership', async () => {
  const { node, isBorrowed, stop } = await loneNode(seededRandom(1));
  await isBorrowed('1');
  assert.is(await node.propose(Buffer.from('2')).catch(({ code }) => code), 'Busy');
  await node.confirmLeadership();
  assert.ok(await isBorrowed('3'));
  await stop();
});

test('the main thread leaves the disk alone while it is slow, after a stall, and while the store lags behind', async () => {
  const { world, clock, isBorrowed, stop } = await loneNode(seededRandom(1));
  const next = async () => [await isBorrowed('a'), await isBorrowed('b')];
  world.isFast = false;
  assert.equal(await next(), [false, false]);
  world.isFast = true;
  assert.equal(await next(), [false, true]);
  world.writeMs = 30;
  assert.ok(await isBorrowed('stalls'));
  world.writeMs = 0;
  assert.equal(await next(), [false, false]);
  await clock.advance(1_500);
  assert.equal(await next(), [false, true]);
  const settled = Promise.withResolvers<void>();
  world.applying = settled.promise;
  const lagging = isBorrowed('lags');
  assert.equal(await next(), [false, false]);
  settled.resolve();
  await lagging;
  assert.ok(await isBorrowed('c'));
  await stop();
});

test.run();
