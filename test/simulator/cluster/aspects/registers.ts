/**
 * Clients read, write and watch ConfigMaps through all servers. The committed state gives the one order of writes, so each response
 * is checked at once. Invariants: the API is linearizable, and watches are complete and ordered.
 */

import type { Random } from '../../../../src/lib/random.ts';
import { timeoutSignal } from '../../../../src/lib/time/clock.ts';
import type { ConfigMap } from '../../../../src/machinery/kinds/types.ts';
import { configMaps } from '../../../../src/machinery/resources/resources.ts';
import { StatusError } from '../../../../src/machinery/values/status.ts';
import { pick } from '../nodes/cluster.ts';
import { attempt, defineAspect } from './aspect.ts';

const namespace = 'default';
const names = ['a', 'b'];
const labels = { register: 'yes' };
const watchMs = 20_000;

interface Version {
  name: string;
  revision: number;
  value: string | undefined;
}

const versionOf = ({ metadata, data }: ConfigMap): Version => ({
  name: metadata.name,
  revision: Number(metadata.resourceVersion),
  value: data?.value,
});

export const registers = defineAspect({ 'read and write': 6, watch: 2 }, (cluster) => {
  const { world, state } = cluster;
  const history: Version[] = [];
  const refused = new Set<string | undefined>();
  let writes = 0;
  const fail = (detail: string) => world.fail('linearizable API', detail);

  state.onChange(configMaps, ({ object, revision }) => {
    if (!object?.metadata.labels?.register) return;
    const version = { ...versionOf(object), revision };
    if (refused.has(version.value)) fail(`the write of ${version.value} was refused, but took effect`);
    history.push(version);
  });

  /** Returns the version that the server answered with. */
  async function operate(random: Random, name: string, seen: ConfigMap | undefined): Promise<ConfigMap | undefined> {
    const { epoch, revision: calledAt } = state;
    const kind = pick(random, ['get', 'patch', seen ? 'update' : 'get'])!;
    const data = { value: `v${++writes}` };
    const sent = cluster.request(random, (client, signal) => {
      if (kind === 'get') return client.get(configMaps, name, { namespace, signal });
      if (kind === 'patch') return client.patch(configMaps, name, 'merge', { data }, { namespace, signal });
      return client.update(configMaps, { ...seen!, data }, { signal });
    });
    const response = await attempt(
      sent.catch((error: unknown) => {
        if (!(error instanceof StatusError && error.status.code === 409)) throw error;
        refused.add(data.value);
        if (history.some(({ value }) => value === data.value)) fail(`the write of ${data.value} took effect, but was refused`);
        return undefined;
      }),
    );
    world.count(`API: ${kind} ${response ? 'succeeds' : 'fails'}`);
    if (!response || state.epoch !== epoch) return undefined;
    const { revision, value } = versionOf(response);
    const versions = history.filter((one) => one.name === name);
    const missed = versions.find((one) => one.revision > revision && one.revision <= calledAt);
    if (missed) fail(`${kind} ${name} returns revision ${revision}, but ${missed.revision} was committed before it began`);
    if (kind === 'get') return response;
    const at = versions.findIndex((one) => one.value === data.value);
    if (value !== data.value || versions[at]?.revision !== revision) fail(`${data.value} is acknowledged, but not committed`);
    if (versions.findLastIndex((one) => one.value === value) !== at) fail(`the write of ${value} took effect twice`);
    if (kind === 'update' && (versions[at - 1]?.revision ?? 0) > versionOf(seen!).revision)
      fail(`${value} overwrites a newer version`);
    return response;
  }

  async function client(random: Random): Promise<void> {
    const name = pick(random, names)!;
    let seen: ConfigMap | undefined;
    for (let left = 8; left > 0; left--) {
      seen = await operate(random, name, seen);
      await cluster.sleep(random.int(3) === 0 ? 0 : random.int(1_000));
    }
  }

  /** Resumes on another server, as an informer does. */
  async function watch(random: Random): Promise<void> {
    const { epoch } = state;
    const signal = timeoutSignal(cluster.user.host.clock, watchMs);
    let revision = state.revision;
    async function follow(): Promise<void> {
      const options = {
        namespace,
        labelSelector: 'register',
        resourceVersion: String(revision),
        allowWatchBookmarks: true,
        signal,
      };
      for await (const { type, object } of cluster
        .client(pick(random, cluster.servers) ?? cluster.nodes[0]!)
        .watch(configMaps, options)) {
        if (state.epoch !== epoch) return;
        const [got, next] = [Number(object.metadata.resourceVersion), history.find((one) => one.revision > revision)];
        if (type === 'BOOKMARK' ? next && next.revision <= got : next?.revision !== got) {
          world.fail('complete and ordered watches', `after ${revision} comes ${type} ${got}, but ${next?.revision} is next`);
        }
        world.count('API: watch event');
        revision = Math.max(revision, got);
      }
    }
    while (!signal.aborted && state.epoch === epoch) {
      await attempt(follow());
      await cluster.sleep(500);
    }
  }

  return {
    async setUp(random) {
      for (const name of names) {
        const object = { metadata: { name, namespace, labels }, data: { value: name } };
        await cluster.request(random, (api, signal) => api.create(configMaps, object, { signal }));
      }
    },
    actions: { 'read and write': (random) => Promise.all([client(random), client(random)]), watch },
    unsettled: () => names.flatMap((name) => (state.get(configMaps, `${namespace}/${name}`) ? [] : `ConfigMap ${name} is gone`)),
  };
});
