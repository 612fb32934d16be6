/**
 * The calls that control-plane nodes serve for workers. They reach the control socket over the transport, from members only, and
 * concern the cluster rather than this node.
 */

import { signingKeyIds, signingKeysKey } from '../../../api/access/tokens/signing-keys.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { decodeJson, unpooledBytes } from '../../../lib/text/bytes.ts';
import { type Clock, delayUnlessAborted } from '../../../lib/time/clock.ts';
import type { Client } from '../../../machinery/client/client.ts';
import type { Member } from '../../../peer/peer-protocol.ts';
import { type CaRecord, caKey, memberPrefix, settingsRecord } from '../../../records/cluster-records.ts';
import { knownAmong, servingApi } from '../../../records/links.ts';
import { putOwnFacts, setLogRole, setProgram } from '../../../records/member-record.ts';
import { signNodeCertificate } from '../../../records/node-certificate.ts';
import type { PkiHost } from '../../../records/pki.ts';
import { acceptedCas, caMark } from '../../../records/pki.ts';
import { memberNamed, membersIn } from '../../../records/recorded-members.ts';
import { settingsObjectKey } from '../../../records/settings-object.ts';
import { watchRecords } from '../../../records/watch-records.ts';
import { required } from '../../../rpc/authorize.ts';
import type { MemberUpdate } from '../../../rpc/messages/membership.ts';
import type { SettingsUpdate } from '../../../rpc/messages/settings.ts';
import type { PeerResponder } from '../../../rpc/peer-requests.ts';
import type { Handlers } from '../../../rpc/table.ts';
import type { ClusterStore, StoreReader } from '../../../store/types.ts';
import { adoptedRecord } from '../../defaults/record.ts';
import { dueNodeIn, rebootRecord } from '../../reboot-record.ts';
import { orderIn, upgradeRecord } from '../../upgrade/record.ts';
import { leaveService, returnToService } from '../api-service.ts';
import { membersOf } from '../member-list.ts';
import { announceRestart } from '../planned-restart.ts';

/** Changes within this time are reported together. */
const batchIntervalMs = 250;

export interface ClusterRoutesOptions {
  store: ClusterStore;
  /** The last log entry that the store has applied. */
  applied: () => number;
  responder: PeerResponder;
  /** Shared by all parts, and updated in place when the CA changes. */
  ca: CaRecord;
  settings: () => SettingsUpdate;
  client: () => Client;
  host: PkiHost;
  clock: Clock;
}

export function clusterRoutes({ store, applied, responder, ca, settings, client, host, clock }: ClusterRoutesOptions) {
  const members = latestMembers(store);
  const common = latestCommonUpdate(store);
  return {
    'GET /cluster/facts': async () => {
      const settings = settingsRecord.get(store);
      if (!settings) throw new NodeError('NotAMember', 'this node has not joined the cluster yet');
      return { settings, ca: acceptedCas(ca) };
    },
    'POST /cluster/certificate': async (request, _signal, caller) => {
      if (!caller) throw new NodeError('MemberRefused', 'only a node may request a node certificate');
      const cert = await signNodeCertificate(ca, request, caller, membersIn(store), host);
      return { cert, ca: acceptedCas(ca) };
    },
    'GET /cluster/members': async ({ worker }, signal) => {
      // Without the barrier, a node could be told to start a log that it was told to drop.
      await store.barrier(signal);
      return memberUpdates(store, { applied, settings, common, members: () => members(worker) }, clock, signal);
    },
    'POST /cluster/record': async ({ record }, signal) => {
      await store.barrier(signal);
      return { known: await putOwnFacts(store, record, signal) };
    },
    'POST /cluster/program': async ({ id, program }, signal) => {
      await store.barrier(signal);
      await setProgram(store, required(id, 'id'), program, signal);
      return { order: orderIn(store) };
    },
    'POST /cluster/log': async ({ id, from, to }, signal) => {
      await store.barrier(signal);
      return { done: await setLogRole(store, id, [from], to, signal) };
    },
    'POST /cluster/away': async ({ nodeName, incarnation }, signal) => {
      await announceRestart(store, { nodeName, incarnation }, clock, signal);
      const member = memberNamed(store, nodeName);
      // The restart is announced even if this fails.
      const left = member && (await leaveService(client(), member.apiAddress, signal).catch(() => undefined));
      return { left };
    },
    'POST /cluster/serves': async ({ nodeName }, signal) => {
      const member = servingApi(membersIn(store)).find((one) => one.nodeName === nodeName);
      if (member) await returnToService(client(), member.apiAddress, member.apiPort, signal);
    },
    'POST /cluster/ask': async ({ asked, from, request }) => {
      const response = await responder.respondFor(asked, from, Buffer.from(request, 'base64'));
      return { answer: Buffer.from(response).toString('base64') };
    },
  } satisfies Partial<Handlers>;
}

/** Returns the members that a worker must know. Caches the list: after a change, a thousand workers request it at once. */
function latestMembers(store: ClusterStore): (worker: string) => Member[] {
  let knownTo: ((worker: string) => Member[]) | undefined;
  watchRecords(store.local, [memberPrefix], () => {
    knownTo = undefined;
  });
  return (worker) => {
    knownTo ??= knownAmong(membersOf(store));
    return knownTo(worker);
  };
}

type CommonUpdate = Pick<MemberUpdate, 'authority' | 'tokenKey' | 'upgrade' | 'dueForReboot' | 'adoptedDefaults'>;

/** The part of an update that is the same for all workers, read once per revision. */
function latestCommonUpdate(store: StoreReader): () => CommonUpdate {
  let latest: { revision: number; update: CommonUpdate } | undefined;
  return () => {
    if (latest?.revision !== store.revision) {
      const update = {
        ...keyUpdate(store),
        upgrade: orderIn(store),
        dueForReboot: dueNodeIn(store),
        adoptedDefaults: adoptedRecord.get(store),
      };
      latest = { revision: store.revision, update };
    }
    return latest.update;
  };
}

/** What a worker must know of the current keys. */
function keyUpdate(store: StoreReader): Pick<MemberUpdate, 'authority' | 'tokenKey'> {
  const [ca, signing] = [store.get(caKey), store.get(signingKeysKey)];
  const [tokenKey] = signing ? signingKeyIds(signing.value) : [];
  return { authority: ca && caMark(decodeJson(ca.value)), tokenKey };
}

/** Yields a line of JSON now and after each change, until the caller disconnects. */
async function* memberUpdates(
  store: ClusterStore,
  how: Pick<ClusterRoutesOptions, 'applied' | 'settings'> & { common: () => CommonUpdate; members: () => Member[] },
  clock: Clock,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  let changed = Promise.withResolvers<void>();
  let over = false;
  const wake = () => changed.resolve();
  const watch = store.watch(memberPrefix, store.revision, {
    onEvents: wake,
    onEnd: () => {
      over = true;
      wake();
    },
  });
  const keys = [caKey, signingKeysKey, settingsObjectKey, upgradeRecord.key, rebootRecord.key, adoptedRecord.key];
  const stopFollowing = watchRecords(store.local, keys, wake);
  signal.addEventListener('abort', wake, { once: true });
  let lastSent = '';
  try {
    while (!signal.aborted && !over) {
      const update: Omit<MemberUpdate, 'index'> = { members: how.members(), ...how.common(), settings: how.settings() };
      const text = JSON.stringify(update);
      // In a large cluster, most changes concern nodes that this worker need not know.
      if (text !== lastSent)
        yield unpooledBytes(`${JSON.stringify({ index: how.applied(), ...update } satisfies MemberUpdate)}\n`);
      lastSent = text;
      await changed.promise;
      changed = Promise.withResolvers();
      if (over || signal.aborted) return;
      await delayUnlessAborted(clock, batchIntervalMs, signal);
    }
  } finally {
    watch.cancel();
    stopFollowing();
    signal.removeEventListener('abort', wake);
  }
}
