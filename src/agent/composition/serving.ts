/** Composes the agent's API: logs, exec, stats and the other kubelet paths, on its socket and the kubelet port. */
import { join } from 'node:path';
import { ImageDoor } from '../images/sharing/image-door.ts';
import { kubeletConfiguration } from '../kubelet/configuration.ts';
import { KubeletPort } from '../kubelet/kubelet-port.ts';
import { UsageStats } from '../stats/usage-stats.ts';
import { StreamsServer } from '../streams/server.ts';
import { usageMeter } from '../usage-history/meter.ts';
import { UsageHistory } from '../usage-history/usage-history.ts';
import type { Basis } from './agent-parts.ts';
import type { MachineParts } from './machine.ts';
import type { ProbeParts } from './network-probe.ts';
import type { NetworkingParts } from './networking.ts';
import type { PodParts } from './pods.ts';
import type { VolumeParts } from './volumes.ts';

export function composeServing(
  basis: Basis,
  { containers, keeper, ledger, tellPeople }: MachineParts,
  { dns, ingress, led }: NetworkingParts,
  { localDisk, localVolumes, mirrors, drivers, driverVolumes }: VolumeParts,
  { manager, diskMeter }: PodParts,
  { testConnection }: ProbeParts,
) {
  const { options, client, executor, cgroups, images, machine, clock, logger } = basis;
  const { nodeName, dataDir } = options;
  const stats = new UsageStats({
    nodeName,
    dataDir,
    pods: () => manager.all(),
    cgroups,
    machine,
    images,
    disk: diskMeter,
    driverVolumes,
    volumeRoom: localDisk.room,
    clock,
    logger,
  });
  const history = new UsageHistory({
    nodeName,
    folder: join(dataDir, 'usage'),
    measure: usageMeter(stats, cgroups),
    clock,
    logger,
  });
  const server = new StreamsServer({
    socketPath: options.agentSocket,
    dataDir,
    manager,
    runtime: containers.runtime,
    sessions: containers.sessions,
    sandboxes: containers.sandboxes,
    network: basis.network,
    executor,
    images,
    ...(basis.cri && { cri: basis.cri }),
    drivers,
    driverVolumes,
    stats,
    history,
    volumes: {
      moves: localVolumes.moves,
      backups: localVolumes.backups,
      left: (signal) => localVolumes.left(signal),
      purge: (handle, signal) => localVolumes.purge(handle, signal),
      trash: localDisk.trash,
      mirrors,
    },
    ingress,
    dns,
    configuration: () => kubeletConfiguration(options, dns.servers),
    summary: async () => ({
      capacity: machine.capacity,
      allocatable: ledger.allocatable,
      reserved: ledger.reserved(),
      usage: await machine.usage(),
    }),
    onImagesChanged: () => {
      keeper.refresh();
      for (const worker of manager.all()) worker.runs().waits.lookForImages();
    },
    led,
    testConnection,
    clock,
    logger,
  });
  const imageDoor =
    basis.sharing &&
    options.sharedImages &&
    new ImageDoor({ ...options.sharedImages, images: basis.sharing.lent, clock, logger });
  const kubeletPort =
    options.kubelet &&
    new KubeletPort({
      ...options.kubelet,
      nodeName,
      client,
      clock,
      logger,
      answer: (request, response) => void server.answer(request, response),
      warn: (message) => tellPeople('KubeletPortUnavailable', message),
      onChange: () => keeper.refresh(),
    });
  return { stats, history, server, imageDoor, kubeletPort };
}
