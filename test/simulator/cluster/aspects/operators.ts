/** What an operator does to the cluster, by the manual and one thing at a time. Faults go on meanwhile. */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { recover } from '../../../../src/cluster/backup/recovery/linux/recover.ts';
import { restoreSnapshot } from '../../../../src/cluster/backup/recovery/linux/restore.ts';
import { removeNodeData } from '../../../../src/cluster/membership/linux/reset.ts';
import { pathsOf } from '../../../../src/config/config.ts';
import { errorCode } from '../../../../src/lib/errors.ts';
import type { Random } from '../../../../src/lib/random.ts';
import { timeoutSignal } from '../../../../src/lib/time/clock.ts';
import { cordonAnnotation } from '../../../../src/machinery/nodes/reboot-cordon.ts';
import { isReady } from '../../../../src/machinery/objects/conditions.ts';
import { clusterSettings, nodes } from '../../../../src/machinery/resources/resources.ts';
import { nodeNameKey } from '../../../../src/records/cluster-records.ts';
import { endContainers } from '../agent/index.ts';
import { pick } from '../nodes/cluster.ts';
import type { SimNode } from '../nodes/node.ts';
import { binaryOf } from '../nodes/program.ts';
import { endVolumes } from '../volumes/node-volumes.ts';
import { type Action, attempt, defineAspect, durationMs } from './aspect.ts';

const weights = {
  restart: 2,
  join: 1,
  remove: 1,
  'change role': 1,
  upgrade: 0.7,
  'rolling reboot': 0.7,
  'rotate keys': 1,
  'set VIP': 1,
  'back up': 1,
  restore: 0.5,
  'recover quorum': 0.5,
  'old disk image': 1,
  'lost disk': 0.5,
};
const nodesMax = 6;
const timeoutMs = 600_000;

export const operators = defineAspect(weights, (cluster) => {
  const { world, state, user } = cluster;
  const server = (random: Random) => pick(random, cluster.servers);
  const backup = { file: `${user.computer.root}/backup`, key: `${user.computer.root}/cluster.key` };
  let isBusy = false;
  let version = 0;

  async function membershipProblems(): Promise<string[]> {
    const views = await cluster.call(cluster.leader, 'GET /members', undefined);
    if (!views) return ['no leader responds'];
    const strangers = views.filter((view) => !cluster.members.some(({ name }) => name === view.name));
    return cluster.members
      .flatMap(({ name, isReady: isUp, lastExit }) => {
        const view = views.find((one) => one.name === name);
        if (!isUp || !view) return `${name} is ${isUp ? 'no member' : `not running (${lastExit})`}`;
        return view.verdict !== 'alive' || view.role === 'joining' ? `${name} is ${view.verdict} and ${view.role}` : [];
      })
      .concat(strangers.map(({ name }) => `${name} is still a member`));
  }

  async function voterNames(): Promise<string[]> {
    const views = (await cluster.call(cluster.leader, 'GET /members', undefined)) ?? [];
    return views.filter(({ role }) => role === 'leader' || role === 'voter').map(({ name }) => name);
  }

  async function insist(what: string, holds: () => unknown): Promise<void> {
    if (!(await cluster.until(holds, timeoutMs))) world.fail('convergence', `${what}: ${await membershipProblems()}`);
  }
  const healthy = () => insist('the cluster does not become healthy', async () => (await membershipProblems()).length === 0);

  /** It begins on a healthy cluster, and ends with one. */
  const procedure = (name: string, work: (random: Random) => Promise<boolean>): Action => {
    return async (random) => {
      if (isBusy) return;
      isBusy = true;
      await healthy();
      if (await work(random)) world.count(`operator: ${name}`);
      await healthy();
      isBusy = false;
    };
  };

  /** A command on a node is repeated if a fault ends it. */
  async function command(node: SimNode, what: string, work: () => unknown): Promise<void> {
    await insist(`${what} on ${node.name} does not succeed`, async () => {
      if (!node.host.isOn) return false;
      cluster.note(`${node.name}: ${what}`);
      const shell = node.host.spawn('cli');
      const killed = new Promise((resolve) => shell.onEnd.add(() => resolve(false)));
      const done = shell.run(work).then(
        () => true,
        (error: unknown) => {
          if (node.host.disk.freeBytes === undefined && errorCode(error) !== 'ENOSPC')
            world.fail('commands work', `${what}: ${(error as Error).stack}`);
        },
      );
      return Promise.race([killed, done]).finally(() => shell.kill());
    });
  }

  /** As `resetNode`, whose first half needs the kernel. Volumes stay. */
  async function reset(node: SimNode): Promise<void> {
    const { config } = node;
    await node.stop();
    node.join = undefined;
    await command(node, 'kontiki reset', () => {
      endContainers(node.host);
      endVolumes(node.host);
      removeNodeData(config, 'keep', user.logger);
    });
  }

  async function join(node: SimNode, random: Random): Promise<void> {
    cluster.note(`${node.name}: joins`);
    await insist('no join token', () => cluster.join(node, server(random)));
  }

  /** The others are reset first, so that no second cluster goes on. */
  async function startOver(first: SimNode, random: Random, what: string, work: () => Promise<unknown>): Promise<boolean> {
    const others = cluster.members.filter((node) => node !== first);
    await Promise.all(others.map(reset));
    await work();
    cluster.note(`${first.name}: starts after the ${what}`);
    state.startOver();
    first.join = undefined;
    first.start();
    for (const node of others) await join(node, random);
    return true;
  }

  /** The manual promises this for fewer than half of the voters. */
  async function replaceDisk(random: Random, isImage: boolean): Promise<boolean> {
    const voters = (await voterNames()).length;
    const node = pick(random, cluster.members)!;
    if (voters < 3 || !node.host.isOn) return false;
    const image = node.host.disk.takeImage();
    if (isImage) await cluster.sleep(durationMs(random));
    // Raft cannot know that a voter has forgotten a write, so the others must have all of them.
    const current = [...state.stores].filter(
      ([{ computer }, { revision }]) => computer !== node.host && revision === state.revision,
    );
    if (!node.host.isOn || (isImage && current.length <= voters / 2)) return false;
    cluster.note(`${node.name}: ${isImage ? 'its disk is put back from an image' : 'its data directory is lost'}`);
    node.host.powerOff();
    if (!isImage) image.root.delete('kontiki');
    node.host.disk.putBack(isImage ? image : { root: image.root, devices: new Map() });
    await cluster.sleep(durationMs(random));
    node.boot();
    const isJoinedThrough = ({ host }: SimNode) => node.join?.address.startsWith(`${host.ip}:`) ?? true;
    if (isImage || cluster.members.some(isJoinedThrough)) return true;
    // A wiped node knows only its join address, and that node was removed.
    await node.stop();
    await join(node, random);
    return true;
  }

  async function upgrade(random: Random): Promise<boolean> {
    const [holder, binary] = [server(random), Buffer.from(binaryOf(`2.${++version}.0`))];
    const sha256 = createHash('sha256').update(binary).digest('hex');
    cluster.note(`kontiki upgrade to 2.${version}.0 on ${holder?.name}`);
    await cluster.call(holder, 'POST /upgrade/part', { sha256, from: 0, data: binary.toString('base64') });
    const started = await cluster.call(holder, 'POST /upgrade', { files: [sha256] });
    if (started && random.int(2) === 0) {
      await cluster.sleep(durationMs(random));
      cluster.note('kontiki upgrade rollback');
      if (await cluster.call(server(random), 'POST /upgrade/change', { undo: true })) world.count('operator: roll back');
    }
    await insist('the upgrade does not end', async () => {
      const report = await cluster.call(cluster.leader, 'GET /upgrade', undefined);
      return report && (!report.upgrade || report.upgrade.endedMs !== undefined);
    });
    return started !== undefined;
  }

  /** A drain may wait for ever, as for the budget of a broken rollout. The operator then cancels. */
  async function rollingReboot(random: Random): Promise<boolean> {
    const chosen = random.int(2) === 0 ? cluster.members : [pick(random, cluster.members)!];
    const names = chosen.map(({ name }) => name);
    const hasEnded = async () => {
      const response = await cluster.call(cluster.leader, 'GET /reboot', undefined);
      return response && ['finished', 'cancelled'].includes(response.reboot?.state ?? 'finished');
    };
    cluster.note(`kontiki member reboot ${names.join(' ')}`);
    cluster.reboots.offMs = () => 2 * durationMs(random);
    // It is refused during most faults, and a lost response leaves it running.
    const hasStarted = await cluster.until(async () => {
      cluster.reboots.allow(chosen);
      return (await cluster.call(server(random), 'POST /reboot', { names })) || (await hasEnded()) === false;
    }, 60_000);

    await cluster.until(hasEnded, random.int(4) === 0 ? durationMs(random) : timeoutMs / 2);
    await insist('the reboots do not end', async () => {
      if (await hasEnded()) return true;
      await cluster.call(server(random), 'POST /reboot/change', { change: 'cancel' });
      return false;
    });
    const isCordoned = () => state.list(nodes).some(({ metadata }) => metadata.annotations?.[cordonAnnotation]);
    await insist('a node stays cordoned after the reboots', () => !isCordoned());
    return hasStarted;
  }

  async function backUp(random: Random): Promise<boolean> {
    const node = server(random);
    if (!node) return false;
    cluster.note(`kontiki backup create on ${node.name}`);
    const signal = timeoutSignal(user.host.clock, 60_000);
    const content = await attempt(
      cluster
        .root(node)
        .stream('POST /snapshot', undefined, signal)
        .then((stream) => Readable.from(stream).toArray()),
    );
    const key = user.host.files.read(pathsOf(node.config.dataDir).clusterKey);
    if (!content || !key || !node.isReady) return false;
    await Promise.all([writeFile(backup.file, Buffer.concat(content)), writeFile(backup.key, key)]);
    return true;
  }

  const procedures: Record<keyof typeof weights, (random: Random) => Promise<boolean>> = {
    async restart(random) {
      const node = pick(random, cluster.members)!;
      cluster.note(`${node.name}: systemctl restart`);
      await node.stop();
      node.start();
      return true;
    },
    async join(random) {
      if (cluster.members.length >= nodesMax) return false;
      await join(cluster.nodes.find(({ isEnabled }) => !isEnabled) ?? cluster.install(), random);
      return true;
    },
    async remove(random) {
      const node = pick(random, cluster.members)!;
      if (cluster.members.filter((one) => one !== node && !one.isWitness).length < 2) return false;
      cluster.note(`kontiki member remove ${node.name}`);
      const through = () =>
        pick(
          random,
          cluster.servers.filter((one) => one !== node),
        );
      const remove = () => cluster.call(through(), 'POST /members/remove', { name: node.name, abandonLocalVolumes: true });
      await remove();
      // The command may have failed halfway.
      await insist(
        'no leader responds',
        async () => (await cluster.call(cluster.leader, 'GET /members', undefined)) !== undefined,
      );
      await cluster.sleep(30_000);
      if (state.records.has(nodeNameKey(node.name))) return false;
      await insist('the Node is not deleted', async () => !state.get(nodes, node.name) || (await remove()));
      await reset(node);
      return true;
    },
    async 'change role'(random) {
      const [{ name }, change] = [pick(random, cluster.members)!, pick(random, ['promote', 'demote', 'auto'] as const)!];
      cluster.note(`kontiki member ${change} ${name}`);
      return (await cluster.call(server(random), `POST /members/${change}`, { name })) !== undefined;
    },
    upgrade,
    'rolling reboot': rollingReboot,
    async 'rotate keys'(random) {
      const call = pick(random, ['POST /rotation', 'POST /service-account-keys', 'POST /sealing-keys'] as const)!;
      cluster.note(call);
      return (await cluster.call(server(random), call, undefined)) !== undefined;
    },
    async 'set VIP'(random) {
      const patch = { spec: { api: { sharedAddress: '192.0.2.100' } } };
      cluster.note('sets the VIP');
      const sent = cluster.request(random, (api, signal) => api.patch(clusterSettings, 'cluster', 'merge', patch, { signal }));
      return (await attempt(sent)) !== undefined;
    },
    'back up': backUp,
    async restore(random) {
      if (!existsSync(backup.file) && !(await backUp(random))) return false;
      await cluster.sleep(durationMs(random));
      const first = pick(
        random,
        cluster.members.filter(({ isWitness }) => !isWitness),
      )!;
      // The other nodes may go on for a while, so that the restored one has the oldest replicas.
      if (random.int(2) === 0) {
        await reset(first);
        await cluster.sleep(durationMs(random));
      }
      const restore = () => restoreSnapshot(first.config, backup.file, { keyFiles: [backup.key], discard: false });
      return startOver(first, random, 'restore', async () => {
        await reset(first);
        await command(first, 'kontiki backup restore', restore);
      });
    },
    async 'recover quorum'(random) {
      // A demoted node serves the API until it learns of it, and then drops its log.
      const voters = await voterNames();
      const first = pick(
        random,
        cluster.servers.filter(({ name }) => voters.includes(name)),
      );
      if (!first) return false;
      await first.stop();
      const options = { config: first.config, from: [], onInspected: () => undefined, confirm: async () => true };
      return startOver(first, random, 'recovery', () => command(first, 'kontiki quorum recover', () => recover(options)));
    },
    'old disk image': (random) => replaceDisk(random, true),
    'lost disk': (random) => replaceDisk(random, false),
  };

  return {
    actions: Object.fromEntries(Object.entries(procedures).map(([name, work]) => [name, procedure(name, work)])) as never,
    async unsettled() {
      const lagging = [...state.stores].flatMap(([{ name }, store]) => (store.revision === state.revision ? [] : `${name} lags`));
      const notReady = cluster.members.flatMap(({ name, isWitness }) => {
        const node = state.get(nodes, name);
        return isWitness || (node && isReady(node)) ? [] : `Node ${name} is not Ready`;
      });
      return [...(await membershipProblems()), ...lagging, ...notReady];
    },
  };
});
