import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { Informer } from '../../../../src/machinery/client/informer.ts';
import { candidatesByLabels, SelectorIndex, selectorsIn } from '../../../../src/machinery/client/label-index.ts';
import type { KubeObject, Pod, Service } from '../../../../src/machinery/kinds/types.ts';
import { labelSelectorMatches } from '../../../../src/machinery/objects/selectors.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { testClient } from '../../api/test-client.ts';

type Labels = Record<string, string>;

/** A synced informer that receives no changes. */
async function informerOf<T extends KubeObject>(resource: r.Resource<T>, objects: readonly T[]): Promise<Informer<T>> {
  const [clock, random, stop] = [new ManualClock(), seededRandom(1), new AbortController()];
  const client = await testClient();
  for (const object of objects) await client.put(resource, object);
  const informer = new Informer({ client, resource, clock, random, logger: silentLogger });
  const ended = informer.start(stop.signal);
  await informer.synced();
  stop.abort(new Error('filled'));
  await ended;
  return informer;
}

const pod = ([namespace, labels]: [string, Labels], number: number) =>
  ({ metadata: { name: `p${number}`, namespace, labels } }) as Pod;
const service = ([namespace, selector]: [string, Labels], number: number) =>
  ({ metadata: { name: `s${number}`, namespace }, spec: { selector } }) as Service;
const selectorOf = ({ spec }: Service) => spec?.selector;
const names = (objects: readonly KubeObject[]) => objects.map(({ metadata }) => metadata.name).sort();

test('each pod of a selector is found once, and each selector of a pod', async () => {
  const placed = fc.tuple(
    fc.constantFrom('a', 'b'),
    fc.dictionary(fc.constantFrom('app', 'tier', 'x'), fc.constantFrom('', '1', '2')),
  );
  const pods = await informerOf(r.pods, (await fc.sample(placed, { seed: 1, numRuns: 150 })).map(pod));
  const services = await informerOf(r.services, (await fc.sample(placed, { seed: 2, numRuns: 80 })).map(service));
  const selects = (one: Service, { metadata }: Pod) =>
    one.metadata.namespace === metadata.namespace &&
    labelSelectorMatches({ matchLabels: selectorOf(one) ?? {} }, metadata.labels);
  for (const one of services.list()) {
    const chosen = (all: Pod[]) => names(all.filter((each) => selects(one, each)));
    assert.equal(chosen(candidatesByLabels(pods, one.metadata.namespace!, selectorOf(one))), chosen(pods.list()));
  }
  const servicesOf = selectorsIn(services, selectorOf);
  for (const one of pods.list()) {
    const choosing = (all: Service[]) => names(all.filter((each) => selects(each, one)));
    assert.equal(choosing(servicesOf(one)), choosing(services.list()));
  }
});

test('other applications of the namespace are not scanned', async () => {
  const apps = Array.from({ length: 20 }, (_, app): [string, Labels] => ['a', { stage: 'live', app: `app-${app}` }]);
  const pods = await informerOf(r.pods, apps.map(pod));
  const withoutSelector = { metadata: { name: 'outside', namespace: 'a' }, spec: {} } as Service;
  const services = await informerOf(r.services, [...apps.map(service), withoutSelector]);
  assert.equal(names(candidatesByLabels(pods, 'a', apps[3]![1])), ['p3']);
  assert.equal(names(selectorsIn(services, selectorOf)(pods.get('a', 'p3')!)), ['s3']);
});

test('a selector is found only while it demands what the pod has, also among releases of one chart', () => {
  const index = new SelectorIndex();
  for (const instance of ['blue', 'green']) index.set(`a/${instance}`, { instance, name: 'shop' });
  index.set('a/empty', { instance: '', name: 'shop' });
  const blue = pod(['a', { name: 'shop', instance: 'blue', hash: '1' }], 1);
  assert.equal([index.keysFor(blue), index.keysFor(pod(['a', { name: 'shop' }], 2))], [['a/blue'], []]);
  index.set('a/green', { name: 'shop' });
  index.set('a/blue', undefined);
  assert.equal(index.keysFor(blue), ['a/green']);
});

test.run();
