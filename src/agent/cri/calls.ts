/** The CRI v1 calls that the agent makes, with their field numbers. Source: api.proto of k8s.io/cri-api. Unused fields are omitted. */

import type { Method } from '../../protocols/grpc/client.ts';
import { bool, int, ints, type MessageOf, message, messages, string, stringMap, strings } from '../../protocols/grpc/wire.ts';

const empty = {};
/** Distinguishes 0 from unset. */
const optionalInt = { value: int(1) };

/** Numbers of the protocol's enums. */
export const namespaceModes = { pod: 0, container: 1, node: 2, target: 3 } as const;
export const profileTypes = { runtimeDefault: 0, unconfined: 1, localhost: 2 } as const;
export const propagations = { private: 0, hostToContainer: 1, bidirectional: 2 } as const;
export const containerStates = { created: 0, running: 1, exited: 2, unknown: 3 } as const;
export const sandboxStates = { ready: 0, notReady: 1 } as const;

export const namespaceOptions = { network: int(1), pid: int(2), ipc: int(3), targetId: string(4) };
const securityProfile = { profileType: int(1), localhostRef: string(2) };
const seLinuxOptions = { user: string(1), role: string(2), type: string(3), level: string(4) };

const sandboxConfig = {
  metadata: message(1, { name: string(1), uid: string(2), namespace: string(3), attempt: int(4) }),
  hostname: string(2),
  logDirectory: string(3),
  labels: stringMap(6),
  annotations: stringMap(7),
  linux: message(8, {
    cgroupParent: string(1),
    securityContext: message(2, {
      namespaceOptions: message(1, namespaceOptions),
      seLinuxOptions: message(2, seLinuxOptions),
      privileged: bool(6),
      seccomp: message(9, securityProfile),
    }),
    sysctls: stringMap(3),
  }),
};

const resources = {
  cpuPeriod: int(1),
  cpuQuota: int(2),
  cpuShares: int(3),
  memoryLimitInBytes: int(4),
  oomScoreAdj: int(5),
  cpusetCpus: string(6),
  cpusetMems: string(7),
  hugepageLimits: messages(8, { pageSize: string(1), limit: int(2) }),
  unified: stringMap(9),
  memorySwapLimitInBytes: int(10),
};

const imageSpec = { image: string(1) };

const containerConfig = {
  metadata: message(1, { name: string(1), attempt: int(2) }),
  image: message(2, imageSpec),
  command: strings(3),
  workingDir: string(5),
  envs: messages(6, { key: string(1), value: string(2) }),
  mounts: messages(7, { containerPath: string(1), hostPath: string(2), readonly: bool(3), propagation: int(5) }),
  devices: messages(8, { containerPath: string(1), hostPath: string(2), permissions: string(3) }),
  labels: stringMap(9),
  annotations: stringMap(10),
  logPath: string(11),
  stdin: bool(12),
  stdinOnce: bool(13),
  tty: bool(14),
  linux: message(15, {
    resources: message(1, resources),
    securityContext: message(2, {
      capabilities: message(1, { addCapabilities: strings(1), dropCapabilities: strings(2) }),
      privileged: bool(2),
      namespaceOptions: message(3, namespaceOptions),
      seLinuxOptions: message(4, seLinuxOptions),
      runAsUser: message(5, optionalInt),
      runAsUsername: string(6),
      readonlyRootfs: bool(7),
      supplementalGroups: ints(8),
      noNewPrivs: bool(11),
      runAsGroup: message(12, optionalInt),
      maskedPaths: strings(13),
      readonlyPaths: strings(14),
      seccomp: message(15, securityProfile),
      apparmor: message(16, securityProfile),
    }),
  }),
};

const image = {
  id: string(1),
  repoTags: strings(2),
  repoDigests: strings(3),
  size: int(4),
  pinned: bool(8),
};

const containerId = { containerId: string(1) };
const podSandboxId = { podSandboxId: string(1) };

export type SandboxConfig = MessageOf<typeof sandboxConfig>;
export type ContainerConfig = MessageOf<typeof containerConfig>;
export type ContainerResources = MessageOf<typeof resources>;
export type CriImage = MessageOf<typeof image>;

const runtimeCalls = {
  Version: [{ version: string(1) }, { runtimeName: string(2), runtimeVersion: string(3), runtimeApiVersion: string(4) }],
  Status: [
    { verbose: bool(1) },
    {
      status: message(1, {
        conditions: messages(1, { type: string(1), status: bool(2), reason: string(3), message: string(4) }),
      }),
      info: stringMap(2),
      runtimeHandlers: messages(3, { name: string(1) }),
    },
  ],
  RunPodSandbox: [{ config: message(1, sandboxConfig), runtimeHandler: string(2) }, podSandboxId],
  StopPodSandbox: [podSandboxId, empty],
  RemovePodSandbox: [podSandboxId, empty],
  ListPodSandbox: [
    { filter: message(1, { labelSelector: stringMap(3) }) },
    { items: messages(1, { id: string(1), state: int(3), labels: stringMap(5) }) },
  ],
  CreateContainer: [
    { podSandboxId: string(1), config: message(2, containerConfig), sandboxConfig: message(3, sandboxConfig) },
    containerId,
  ],
  StartContainer: [containerId, empty],
  StopContainer: [{ containerId: string(1), timeout: int(2) }, empty],
  RemoveContainer: [containerId, empty],
  ListContainers: [
    { filter: message(1, { labelSelector: stringMap(4) }) },
    {
      containers: messages(1, {
        id: string(1),
        podSandboxId: string(2),
        imageRef: string(5),
        state: int(6),
        labels: stringMap(8),
      }),
    },
  ],
  ContainerStatus: [
    { containerId: string(1), verbose: bool(2) },
    {
      status: message(1, {
        state: int(3),
        startedAt: int(5),
        finishedAt: int(6),
        exitCode: int(7),
        reason: string(10),
        message: string(11),
      }),
      info: stringMap(2),
    },
  ],
  UpdateContainerResources: [{ containerId: string(1), linux: message(2, resources) }, empty],
  ReopenContainerLog: [containerId, empty],
  ExecSync: [
    { containerId: string(1), cmd: strings(2), timeout: int(3) },
    { stdout: string(1), stderr: string(2), exitCode: int(3) },
  ],
  Exec: [
    { containerId: string(1), cmd: strings(2), tty: bool(3), stdin: bool(4), stdout: bool(5), stderr: bool(6) },
    { url: string(1) },
  ],
  Attach: [{ containerId: string(1), stdin: bool(2), tty: bool(3), stdout: bool(4), stderr: bool(5) }, { url: string(1) }],
} as const satisfies Record<string, Method>;

const imageCalls = {
  ListImages: [empty, { images: messages(1, image) }],
  ImageStatus: [
    { image: message(1, imageSpec), verbose: bool(2) },
    { image: message(1, image), info: stringMap(2) },
  ],
  PullImage: [
    { image: message(1, imageSpec), auth: message(2, { username: string(1), password: string(2), serverAddress: string(4) }) },
    { imageRef: string(1) },
  ],
  RemoveImage: [{ image: message(1, imageSpec) }, empty],
  ImageFsInfo: [empty, { imageFilesystems: messages(1, { fsId: message(2, { mountpoint: string(1) }) }) }],
} as const satisfies Record<string, Method>;

const service = 'runtime.v1';
export const calls = { ...runtimeCalls, ...imageCalls };
export type CallName = keyof typeof calls;

export const pathOf = (name: CallName): string => `${service}.${name in imageCalls ? 'ImageService' : 'RuntimeService'}/${name}`;

export type RequestOf<Name extends CallName> = MessageOf<(typeof calls)[Name][0]>;
export type ResponseOf<Name extends CallName> = MessageOf<(typeof calls)[Name][1]>;
