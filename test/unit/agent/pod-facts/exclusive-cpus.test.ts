/** Exclusive CPUs: which ones a container gets, and that none is assigned twice. */
import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { type Cpu, formatList, parseList } from '../../../../src/agent/cgroups/cpu-topology.ts';
import { CpuLedger, choose } from '../../../../src/agent/pod-facts/exclusive-cpus.ts';
import { podRequests } from '../../../../src/agent/pod-facts/needs.ts';
import type { ExclusiveCpus } from '../../../../src/agent/pod-facts/record.ts';
import type { Container, PodSpec } from '../../../../src/machinery/kinds/types.ts';
import { test } from '../../../support/uvu.ts';

/** Threads are numbered as on most hosts: with four cores, 0 and 4 are siblings. */
function node(nodes: number, coresPerNode: number, threads: number): Cpu[] {
  const cores = nodes * coresPerNode;
  return Array.from({ length: cores * threads }, (_, id) => {
    return { id, core: id % cores, numaNode: Math.floor((id % cores) / coresPerNode) };
  });
}
const container = (name: string, cpu: string, more: Partial<Container> = {}): Container => {
  const amounts = { cpu, memory: '1Mi' };
  return { name, resources: { requests: amounts, limits: amounts }, ...more };
};
const sidecar = (name: string, cpu: string) => container(name, cpu, { restartPolicy: 'Always' });

test('the kernel’s lists are read and written', () => {
  assert.equal(parseList('0-3,6,8-9\n'), [0, 1, 2, 3, 6, 8, 9]);
  assert.equal(parseList('\n'), []);
  assert.is(formatList([9, 8, 0, 6, 1, 3, 2]), '0-3,6,8-9');
  assert.is(formatList([]), '');
});

test('whole cores of one NUMA node come first', () => {
  const all = node(2, 4, 2);
  const without = (...ids: number[]) => all.filter(({ id }) => !ids.includes(id));
  assert.equal(choose(all, 4), [0, 1, 8, 9], 'two cores with both threads');
  assert.equal(choose(all, 3), [0, 1, 8], 'a thread more than a core');
  assert.equal(choose(without(0), 3), [1, 8, 9], 'the thread of a core that is used already');
  assert.equal(choose(without(0, 1), 4), [2, 3, 10, 11], 'the node that is begun is filled, but by its whole cores');
  assert.equal(choose(without(0, 1, 2, 3, 8), 6), [4, 5, 6, 12, 13, 14], 'of one node, not of two');
  assert.equal(choose(all, 10), [0, 1, 2, 3, 4, 8, 9, 10, 11, 12]);
  assert.is(choose(all, 20).length, 16);
});

test('containers of Guaranteed pods get their own, others share the rest', () => {
  const ledger = new CpuLedger(node(1, 4, 2), 100);
  assert.equal([ledger.shared, ledger.allocatable.length], ['0-7', 7]);
  assert.equal(ledger.take('a', { containers: [container('main', '2'), container('part', '500m')] }), { main: '1,5' });
  assert.is(ledger.shared, '0,2-4,6-7');
  const burstable = { ...container('main', '1'), resources: { requests: { cpu: '1' }, limits: { cpu: '1' } } };
  assert.is(ledger.take('b', { containers: [burstable] }), undefined);
  assert.is(
    ledger.take('c', { containers: [container('main', '1')], resources: { limits: { cpu: '1', memory: '1Gi' } } }),
    undefined,
  );
  assert.is(ledger.take('d', { containers: [container('main', '6')] }), undefined, 'not enough are left');
  assert.equal([ledger.of('a', 'main'), ledger.of('a', 'part'), ledger.of('d', 'main')], ['1,5', undefined, undefined]);
  assert.equal([ledger.release('a'), ledger.release('a'), ledger.shared], [true, false, '0-7']);
});

test('what an init container had is used again, what a sidecar has is not', () => {
  const ledger = new CpuLedger(node(1, 8, 1), 1_000);
  const spec: PodSpec = {
    initContainers: [container('first', '4'), sidecar('proxy', '1'), container('second', '3')],
    containers: [container('main', '2'), container('other', '1')],
  };
  const own = ledger.take('a', spec)!;
  assert.equal(own, { first: '1-4', proxy: '1', second: '2-4', main: '2-3', other: '4' });
});

test("a new agent restores the containers' assignments, unless the host has changed", () => {
  const [old, smaller] = [new CpuLedger(node(1, 8, 1), 0), new CpuLedger(node(1, 4, 1), 0)];
  const own = old.take('a', { containers: [container('main', '4')] })!;
  assert.is(smaller.adopt('a', own), false);
  assert.is(smaller.adopt('b', { main: '1-2' }), true);
  assert.is(smaller.adopt('c', { main: '2' }), false);
  assert.is(smaller.shared, '0,3');
});

const seed = 20_261_222;

test('no CPU is assigned to two running containers, whatever starts, exits and restarts', async () => {
  const size = fc.constantFrom('500m', '1', '2', '3', '1500m');
  const pod = fc.record({
    init: fc.array(fc.tuple(size, fc.boolean()), { maxLength: 3 }),
    main: fc.array(size, { minLength: 1, maxLength: 3 }),
  });
  const step = fc.oneof(
    pod.map((value) => ({ does: 'start' as const, value })),
    fc.nat(5).map((value) => ({ does: 'end' as const, value })),
    fc.constant({ does: 'restart' as const }),
  );
  const shape = fc.tuple(fc.integer({ min: 1, max: 2 }), fc.integer({ min: 1, max: 6 }), fc.integer({ min: 1, max: 2 }));
  await fc.assert(
    fc.property(shape, fc.integer({ min: 0, max: 2_500 }), fc.array(step, { maxLength: 30 }), (of, reservedMilli, steps) => {
      const usable = node(...of);
      let ledger = new CpuLedger(usable, reservedMilli);
      const allocatableMilli = ledger.allocatable.length * 1_000;
      const running = new Map<string, { spec: PodSpec; own: ExclusiveCpus | undefined }>();
      for (const [index, { does, ...rest }] of steps.entries()) {
        if (does === 'end') {
          const uid = [...running.keys()][(rest as { value: number }).value];
          if (uid === undefined) continue;
          running.delete(uid);
          ledger.release(uid);
        } else if (does === 'restart') {
          // Records may be read in any order.
          ledger = new CpuLedger(usable, reservedMilli);
          for (const [uid, { own }] of [...running].toReversed()) if (own) assert.ok(ledger.adopt(uid, own));
        } else {
          const { init, main } = (rest as { value: { init: [string, boolean][]; main: string[] } }).value;
          const spec: PodSpec = {
            initContainers: init.map(([cpu, stays], at) => (stays ? sidecar : container)(`init-${at}`, cpu)),
            containers: main.map((cpu, at) => container(`main-${at}`, cpu)),
          };
          const sum = [...running.values()].reduce((total, { spec: other }) => total + podRequests(other).cpuMilli, 0);
          if (sum + podRequests(spec).cpuMilli > allocatableMilli) continue;
          const own = ledger.take(`pod-${index}`, spec);
          const whole = [...spec.initContainers!, ...spec.containers].filter(
            ({ resources }) => !resources!.limits!.cpu!.includes('m'),
          );
          assert.equal(Object.keys(own ?? {}).sort(), whole.map(({ name }) => name).sort(), 'a pod that was admitted gets them');
          running.set(`pod-${index}`, { spec, own });
        }
        check(ledger, running);
      }
    }),
    { seed, numRuns: 500 },
  );
});

function check(ledger: CpuLedger, running: ReadonlyMap<string, { spec: PodSpec; own: ExclusiveCpus | undefined }>): void {
  const shared = parseList(ledger.shared);
  assert.ok(shared.length > 0, 'some are left for all others');
  const taken = new Set<number>();
  for (const { spec, own = {} } of running.values()) {
    const ofPod = new Set(Object.values(own).flatMap(parseList));
    for (const id of ofPod) {
      assert.not.ok(taken.has(id) || shared.includes(id), `CPU ${id} belongs to two`);
      taken.add(id);
    }
    const staying = [...spec.initContainers!.filter(({ restartPolicy }) => restartPolicy), ...spec.containers];
    const together = staying.flatMap(({ name }) => parseList(own[name] ?? ''));
    assert.is(new Set(together).size, together.length, 'containers that run together share none');
  }
}

test.run();
