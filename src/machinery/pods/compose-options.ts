/**
 * Docker container options that a pod spec cannot express. `kontiki compose` writes them to an annotation for the agent. Anyone
 * may write annotations, so an option that gives more than the spec shows must be listed in compose-permissions.ts. Pure.
 */
import { isDeepStrictEqual } from 'node:util';
import { isObject, tryParse } from '../../lib/collections/json.ts';
import { ownProperty } from '../../lib/collections/own-property.ts';
import type { Pod } from '../kinds/types.ts';

/** A JSON object with the ComposeOptions of each container, by its name. */
export const composeOptionsAnnotation = 'kontiki.io/compose-options';
/** A Service's additional DNS names in its namespace, comma-separated. Unlike its own name they may contain `_` and `.`. */
export const dnsAliasesAnnotation = 'kontiki.io/dns-aliases';
/** A pod with this annotation resolves NAME by the alias NAME.SCOPE, if a Service has that alias. */
export const dnsScopeAnnotation = 'kontiki.io/dns-scope';
/** Every scope starts with this. */
export const dnsScopePrefix = 'compose---';
export const isDnsScope = (label: string): boolean => label.startsWith(dnsScopePrefix) && /^[a-z\d-]{1,63}$/.test(label);
/** With `true`, a node that has a pod of the Service acts as with `externalTrafficPolicy: Local`. Other nodes still forward. */
export const preferLocalAnnotation = 'kontiki.io/prefer-local';
/** The waiting reason of a container with `awaitsAttach`. */
export const awaitsAttachReason = 'WaitingForAttach';

export interface ComposeOptions {
  /** The container is restarted only after a failure, and at most this often. Its pod stays, so that no controller replaces it. */
  restartsMax?: number | undefined;
  /** `USER[:GROUP]`, in place of the image's `USER`. */
  user?: string | undefined;
  /** Names of supplementary groups. */
  groups?: string[] | undefined;
  /** The signal that stops it, in place of the image's `STOPSIGNAL`. */
  stopSignal?: string | undefined;
  /** The pod's host name, if the spec does not allow its characters. Only the first container's counts. */
  hostname?: string | undefined;
  /** Names that resolve to the pod's node in its /etc/hosts. */
  nodeAliases?: string[] | undefined;
  /** Containers of the same pod that must start first. */
  after?: Predecessor[] | undefined;
  /** The container starts when a client has attached to its standard input. */
  awaitsAttach?: boolean | undefined;
  /** They require a hostPath volume of /dev in the pod. */
  devices?: DeviceMapping[] | undefined;
  /** The mount paths of volumes that get the image's files while they are empty. */
  populated?: string[] | undefined;
  /** The owners of the files in Secret and ConfigMap volumes. */
  owners?: FileOwner[] | undefined;
  /** The files of hostPath volumes that a node creates if it lacks them. */
  hostFiles?: HostFile[] | undefined;
  /** The pod volume with its anonymous volumes, for a container that runs in another service's pod. */
  anonymousVolumes?: string | undefined;
}

export interface Predecessor {
  container: string;
  /** Whether it must be ready, or only have started. */
  healthy: boolean;
}

export interface DeviceMapping {
  source: string;
  target: string;
  permissions: string;
}

export interface FileOwner {
  volume: string;
  uid: number;
  gid: number;
}

export interface HostFile extends FileOwner {
  mode: number;
  /** The Secret volume with the content. It precedes `volume` in the pod. */
  from: string;
}

/** The name of the only file in the Secret and ConfigMap volumes of Compose. */
export const contentKey = 'content';

const isText = (value: unknown): value is string => typeof value === 'string';
/** The kernel allows 64 characters. */
export const isHostName = (value: unknown): value is string => isText(value) && /^\w[\w.-]{0,63}$/.test(value);
const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;
const isFlag = (value: unknown) => typeof value === 'boolean';

function listOf<T>(value: unknown, fields: Record<keyof T, (field: unknown) => boolean>): T[] {
  const checks = Object.entries<(field: unknown) => boolean>(fields);
  return (Array.isArray(value) ? value : []).filter((item) => isObject(item) && checks.every(([key, is]) => is(item[key])));
}

/** Malformed options count as absent. */
export function composeOptionsOf({ metadata }: Pick<Pod, 'metadata'>, container: string): ComposeOptions {
  const text = metadata.annotations?.[composeOptionsAnnotation];
  const all = text === undefined ? undefined : tryParse(text);
  const own = isObject(all) ? ownProperty(all, container) : undefined;
  if (!isObject(own)) return {};
  const texts = (value: unknown) => (Array.isArray(value) ? value.filter(isText) : []);
  const owner = { volume: isText, uid: isCount, gid: isCount };
  return {
    restartsMax: isCount(own.restartsMax) ? own.restartsMax : undefined,
    user: isText(own.user) ? own.user : undefined,
    groups: texts(own.groups),
    stopSignal: isText(own.stopSignal) ? own.stopSignal : undefined,
    hostname: isHostName(own.hostname) ? own.hostname : undefined,
    nodeAliases: texts(own.nodeAliases).filter(isHostName),
    after: listOf<Predecessor>(own.after, { container: isText, healthy: isFlag }),
    awaitsAttach: own.awaitsAttach === true || undefined,
    devices: listOf<DeviceMapping>(own.devices, { source: isText, target: isText, permissions: isText }),
    populated: texts(own.populated),
    owners: listOf<FileOwner>(own.owners, owner),
    hostFiles: listOf<HostFile>(own.hostFiles, { ...owner, mode: isCount, from: isText }),
    anonymousVolumes: isText(own.anonymousVolumes) ? own.anonymousVolumes : undefined,
  };
}

/** A probe's command whose words are in these variables. A probe cannot refer to a Secret with `$(NAME)`, but a shell can. */
export const commandFromVariables = (names: readonly string[]): string[] => [
  '/bin/sh',
  '-c',
  `exec ${names.map((name) => `"$${name}"`).join(' ')}`,
];

/** The inverse of `commandFromVariables`, with which the agent needs no shell in the image. Undefined for other commands. */
export function variablesOfCommand(command: readonly string[]): string[] | undefined {
  const names = command[2]?.match(/KONTIKI_ARG_\d+/g);
  return names && isDeepStrictEqual(command, commandFromVariables(names)) ? [...names] : undefined;
}
