/** Administrator commands to rotate all keys, also after a node with its secrets was stolen. */

import { isTrusted } from '../../api/access/certificates/records.ts';
import type { Api } from '../../api/types.ts';
import { poll } from '../../lib/async/poll.ts';
import { NodeError } from '../../lib/node-error.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { caId } from '../../machinery/access/credentials.ts';
import type { NodeHealth } from '../../machinery/nodes/node-health.ts';
import { conditionOf } from '../../machinery/objects/conditions.ts';
import { referencesOf } from '../../machinery/pods/pod-references.ts';
import * as r from '../../machinery/resources/resources.ts';
import { holdsState, isWitness, type MemberRecord } from '../../records/cluster-records.ts';
import { caOf } from '../../records/pki.ts';
import { memberNamed, membersIn } from '../../records/recorded-members.ts';
import type { StolenNodeReport } from '../../rpc/messages/pki.ts';
import type { ClusterStore } from '../../store/types.ts';
import type { MemberAdministration } from '../membership/administration.ts';
import { type LostNode, rotationRecord } from './record.ts';

/** How long a command waits for the new keys. The leader continues regardless. */
const timeoutMs = 25_000;
const pollMs = 200;
/** The cluster regenerates these itself. */
const ownSecretTypes = ['kubernetes.io/service-account-token', 'bootstrap.kubernetes.io/token'];

export interface KeyAdministrationOptions {
  /** Decrypts values. */
  store: ClusterStore;
  administration: MemberAdministration;
  api: Pick<Api, 'client' | 'certificates'>;
  nodeHealth: NodeHealth;
  clock: Clock;
}

export class KeyAdministration {
  readonly #options: KeyAdministrationOptions;

  constructor(options: KeyAdministrationOptions) {
    this.#options = options;
  }

  /** Rotates all keys. Returns false on timeout. Throws NodeError 'MemberRefused' while a node does not support rotation. */
  async replaceAll(signal: AbortSignal): Promise<boolean> {
    const { store, clock } = this.#options;
    await store.barrier(signal);
    this.#requireAllStarted();
    const { value: current, unchanged } = rotationRecord.read(store);
    // Otherwise the leader would start over, with nothing gained.
    if (!current || current.step === 'tokens') {
      const operations = [rotationRecord.put({ begunMs: clock.wallMs(), step: 'cluster-key' })];
      await store.write({ conditions: [unchanged], operations }, signal);
    }
    return this.#replaced(signal);
  }

  /**
   * Removes a node and rotates all keys that it had. `sinceMs`: when it was lost (wall time); default: its last heartbeat. Throws
   * NodeError 'NoSuchMember' or 'MemberRefused'.
   */
  async removeStolen(name: string, sinceMs: number | undefined, signal: AbortSignal, author?: string): Promise<StolenNodeReport> {
    const { store, administration, clock } = this.#options;
    await store.barrier(signal);
    this.#requireAllStarted(name);
    const member = memberNamed(store, name);
    if (!member && sinceMs === undefined) {
      const names = membersIn(store).map(({ nodeName }) => nodeName);
      const why = `member ${name} not found; members: ${names.join(', ')}`;
      throw new NodeError('NoSuchMember', `${why}. If it was already removed, specify when it was lost: --since TIME`);
    }
    const lostMs = Math.min(sinceMs ?? (await this.#lastSeenMs(name)), this.#lostBeforeMs());
    const lost: LostNode = { nodeName: name, peer: member?.id, sinceMs: lostMs };
    const known = await this.#knownTo(lost, member);
    const operations = [rotationRecord.put({ begunMs: clock.wallMs(), lost, step: 'cluster-key' })];
    let message = `${name} was already removed`;
    if (member)
      message = await administration.remove(name, true, signal, {
        also: operations,
        author,
        abandonReplicas: true,
        abandonLocalVolumes: true,
      });
    else await store.write({ conditions: [], operations }, signal);
    return { message, isReplaced: await this.#replaced(signal), ...known };
  }

  /** A node that has never started cannot follow the rotation. */
  #requireAllStarted(except?: string): void {
    const behind = membersIn(this.#options.store).filter((one) => !one.followsKeys && !isWitness(one) && one.nodeName !== except);
    if (behind.length === 0) return;
    const names = behind.map(({ nodeName }) => nodeName).join(', ');
    const what = `cannot rotate keys while ${names} ${behind.length === 1 ? 'has' : 'have'} never started`;
    const meanwhile = except === undefined ? '' : `. To remove the node immediately: kontiki member remove ${except}; then`;
    const again = except === undefined ? '' : ` run: kontiki member remove ${except} --stolen --since TIME`;
    throw new NodeError('MemberRefused', `${what}: start or remove them first${meanwhile}${again}`);
  }

  /** Whether the leader has rotated the keys within the command's timeout. */
  async #replaced(signal: AbortSignal): Promise<boolean> {
    const { store, clock } = this.#options;
    const isDone = () => !['cluster-key', 'authority'].includes(rotationRecord.get(store)?.step ?? '');
    return (await poll({ clock, intervalMs: pollMs, timeoutMs, signal }, isDone)) ?? false;
  }

  /** Since when the current keys may be compromised through another node. */
  #lostBeforeMs(): number {
    const { step, lost } = rotationRecord.get(this.#options.store) ?? {};
    return step === 'tokens' ? Number.POSITIVE_INFINITY : (lost?.sinceMs ?? Number.POSITIVE_INFINITY);
  }

  async #lastSeenMs(name: string): Promise<number> {
    const { nodeHealth, api, clock } = this.#options;
    const view = nodeHealth.get(name);
    if (view?.lastHeartbeatMs) return view.verdict === 'alive' ? clock.wallMs() : view.lastHeartbeatMs;
    // This node has restarted since.
    const { items } = await api.client().list(r.nodes, { fieldSelector: `metadata.name=${name}` });
    const ready = items[0] && conditionOf(items[0], 'Ready');
    const times = [ready?.lastHeartbeatTime, ready?.lastTransitionTime].map((time) => Date.parse(time ?? ''));
    const known = times.filter((time) => !Number.isNaN(time));
    // A witness has no Node. Too early a time only revokes more.
    return known.length > 0 ? Math.min(clock.wallMs(), ...known) : 0;
  }

  /** The node's secrets that no command can revoke, and the users whose certificates become invalid. */
  async #knownTo({ nodeName, sinceMs }: LostNode, member: MemberRecord | undefined) {
    const { api, store } = this.#options;
    const client = api.client();
    const heldState = member === undefined || holdsState(member);
    const { items } = await client.list(r.secrets, { outlineOnly: true });
    const all = items.filter(({ type = '' }) => !ownSecretTypes.includes(type)).map(({ metadata }) => pathOf(metadata));
    const used = new Set<string>();
    if (!heldState) {
      const pods = await client.list(r.pods, { fieldSelector: `spec.nodeName=${nodeName}` });
      for (const { metadata, spec } of pods.items) {
        for (const name of spec ? referencesOf(spec).secrets : []) used.add(pathOf({ ...metadata, name }));
      }
      for (const { metadata, spec } of (await client.list(r.ingresses)).items) {
        for (const { secretName: name } of spec?.tls ?? []) if (name) used.add(pathOf({ ...metadata, name }));
      }
    }
    const ca = caId(caOf(store).cert);
    const ended = api.certificates
      .live()
      .filter((one) => one.node === nodeName || (one.authority === ca && !isTrusted(one, sinceMs)))
      .map(({ name }) => name);
    return { ended: [...new Set(ended)].sort(), heldState, secrets: all.filter((path) => heldState || used.has(path)).sort() };
  }
}

const pathOf = ({ namespace, name }: { namespace?: string | undefined; name: string }) => `${namespace}/${name}`;
