/**
 * The format of a heartbeat: a version byte and a msgpack map. Every field from the network is checked. Unknown fields are
 * ignored, so that newer peers may add some.
 */

import { Packr, Unpackr } from 'msgpackr';
import { badLinkCodec, withEncodedLinks } from './codecs.ts';
import { GossipError } from './errors.ts';
import {
  type BadLink,
  type Heartbeat,
  type HeartbeatStateHash,
  type QuorumReport,
  type Resources,
  shutdownPhases,
} from './types.ts';

/** Limits of one heartbeat. */
export const heartbeatBytesMax = 64 * 1024;
export const addressesMax = 16;
export const heardPeersMax = 1024;
export const stateHashesMax = 8;
const relaysMax = 8;
const textLengthMax = 253;

const formatVersion = 1;
const linkFailures = ['away', 'loss', 'delay'] as const;
const packer = new Packr({ useRecords: false });
const unpacker = new Unpackr({ useRecords: false, int64AsType: 'number', mapsAsObjects: true });

type Fields = Record<string, unknown>;

export function encodeHeartbeat(heartbeat: Heartbeat): Uint8Array {
  const packed = packer.pack(withEncodedLinks(heartbeat));
  const encoded = Buffer.allocUnsafe(packed.length + 1);
  encoded[0] = formatVersion;
  packed.copy(encoded, 1);
  return encoded;
}

/** Throws GossipError 'InvalidHeartbeat'. */
export function decodeHeartbeat(bytes: Uint8Array): Heartbeat {
  if (bytes.length > heartbeatBytesMax) throw invalid('too many bytes');
  if (bytes[0] !== formatVersion) throw invalid(`unknown format version ${bytes[0]}`);
  const fields = asFields(unpacked(bytes.subarray(1)), 'the heartbeat');
  const shutdown = shutdownPhases.find((phase) => phase === fields.shutdown);
  const usage = asFields(fields.usage, 'usage');
  return {
    peer: text(fields, 'peer'),
    nodeName: text(fields, 'nodeName'),
    incarnation: whole(fields, 'incarnation'),
    sequence: whole(fields, 'sequence'),
    addresses: addresses(fields.addresses),
    capacity: resources(fields, 'capacity'),
    allocatable: resources(fields, 'allocatable'),
    reserved: resources(fields, 'reserved'),
    usage: { cpuMilli: amount(usage, 'cpuMilli'), memoryBytes: amount(usage, 'memoryBytes'), load1: amount(usage, 'load1') },
    agentReady: flag(fields, 'agentReady'),
    heardMs: heardMs(fields.heardMs),
    stateHashes: stateHashes(fields.stateHashes),
    leaseMs: amount(fields, 'leaseMs'),
    diskLow: flag(fields, 'diskLow'),
    ...(fields.clone === undefined ? {} : { clone: clone(asFields(fields.clone, 'clone')) }),
    syncMs: amount(fields, 'syncMs'),
    reachesAll: flag(fields, 'reachesAll'),
    ...(fields.answeredEveryMs === undefined ? {} : { answeredEveryMs: amount(fields, 'answeredEveryMs') }),
    ...(fields.quorum === undefined ? {} : { quorum: quorum(fields.quorum) }),
    ...(fields.badLinks === undefined ? {} : { badLinks: badLinks(fields.badLinks) }),
    ...(fields.paths === undefined ? {} : { paths: byPeer(fields.paths, 'paths', relays) }),
    ...(fields.version === undefined ? {} : { version: text(fields, 'version') }),
    ...(shutdown && { shutdown }),
  };
}

/** Milliseconds since the sender heard each worker: see indirect-liveness.ts. */
export function encodeLivenessReport(heardMs: Readonly<Record<string, number>>): Uint8Array {
  return packer.pack(heardMs);
}

/** Throws GossipError 'InvalidHeartbeat'. */
export function decodeLivenessReport(bytes: Uint8Array): Record<string, number> {
  if (bytes.length > heartbeatBytesMax) throw invalid('too many bytes');
  return heardMs(unpacked(bytes));
}

function unpacked(bytes: Uint8Array): unknown {
  try {
    return unpacker.unpack(bytes);
  } catch (error) {
    throw new GossipError('InvalidHeartbeat', 'invalid heartbeat: not msgpack', { reason: 'not msgpack' }, error);
  }
}

function invalid(reason: string): GossipError {
  return new GossipError('InvalidHeartbeat', `invalid heartbeat: ${reason}`, { reason });
}

function asFields(value: unknown, what: string): Fields {
  if (typeof value !== 'object' || value === null || Array.isArray(value) || ArrayBuffer.isView(value)) {
    throw invalid(`${what} is not a map`);
  }
  return value as Fields;
}

function text(fields: Fields, name: string): string {
  const value = fields[name];
  if (typeof value !== 'string' || value.length === 0 || value.length > textLengthMax) {
    throw invalid(`${name} is not a string of 1 to ${textLengthMax} characters`);
  }
  return value;
}

function amount(fields: Fields, name: string): number {
  const value = fields[name];
  if (typeof value !== 'number' || !Number.isFinite(value) || value < 0) throw invalid(`${name} is not a non-negative number`);
  return value;
}

function whole(fields: Fields, name: string): number {
  const value = amount(fields, name);
  if (!Number.isSafeInteger(value)) throw invalid(`${name} is not an integer`);
  return value;
}

function flag(fields: Fields, name: string): boolean {
  const value = fields[name];
  if (typeof value !== 'boolean') throw invalid(`${name} is not a boolean`);
  return value;
}

function clone(fields: Fields): Heartbeat['clone'] {
  return { ip: text(fields, 'ip'), ...(fields.cloneIp === undefined ? {} : { cloneIp: text(fields, 'cloneIp') }) };
}

function resources(fields: Fields, name: string): Resources {
  const of = asFields(fields[name], name);
  return {
    cpuMilli: amount(of, 'cpuMilli'),
    memoryBytes: amount(of, 'memoryBytes'),
    ephemeralStorageBytes: amount(of, 'ephemeralStorageBytes'),
    pods: amount(of, 'pods'),
  };
}

function addresses(value: unknown): string[] {
  if (!Array.isArray(value) || value.length > addressesMax) throw invalid(`addresses is not a list of at most ${addressesMax}`);
  return value.map((address: unknown) => text({ address }, 'address'));
}

function relays(value: unknown): string[] {
  if (!Array.isArray(value) || value.length > relaysMax) throw invalid(`a path is not a list of at most ${relaysMax} relays`);
  return value.map((relay: unknown) => text({ relay }, 'relay'));
}

function stateHashes(value: unknown): HeartbeatStateHash[] {
  if (!Array.isArray(value) || value.length > stateHashesMax)
    throw invalid(`stateHashes is not a list of at most ${stateHashesMax}`);
  return value.map((item: unknown) => {
    const fields = asFields(item, 'a state hash');
    return { index: whole(fields, 'index'), hash: text(fields, 'hash') };
  });
}

function quorum(value: unknown): QuorumReport {
  const fields = asFields(value, 'quorum');
  return {
    votes: flag(fields, 'votes'),
    term: whole(fields, 'term'),
    ...(fields.leader === undefined ? {} : { leader: text(fields, 'leader') }),
    logged: whole(fields, 'logged'),
    formerLeaderMs: amount(fields, 'formerLeaderMs'),
  };
}

function heardMs(value: unknown): Record<string, number> {
  return byPeer(value, 'heardMs', (ms) => amount({ ms }, 'ms'));
}

function badLinks(value: unknown): Record<string, BadLink> {
  return byPeer(value, 'badLinks', (link) => {
    const fields = asFields(link, 'a bad link');
    const { failure } = badLinkCodec.decode(fields);
    // A kind from a later version is ignored.
    return linkFailures.includes(failure) ? { failure, amount: amount(fields, 'amount') } : undefined;
  });
}

function byPeer<T>(value: unknown, name: string, read: (value: unknown) => T | undefined): Record<string, T> {
  const entries = Object.entries(asFields(value, name));
  if (entries.length > heardPeersMax) throw invalid(`${name} has more than ${heardPeersMax} entries`);
  // No prototype, because the names come from the network.
  const found: Record<string, T> = Object.create(null);
  for (const [peer, one] of entries) {
    const about = read(one);
    if (about !== undefined) found[text({ peer }, 'peer')] = about;
  }
  return found;
}
