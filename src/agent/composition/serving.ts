/** Composes the agent's API: logs, exec, stats and the other kubelet paths, on its socket and the kubelet port. */
import { join } from 'node:path';
import { BlobStore } from '../../images/index.ts';
import type { ConnectionResult, ConnectionTest } from '../../machinery/network/network-probe.ts';
import type { ClusterDns, IngressServer } from '../../network/index.ts';
import type { CsiParts, LocalVolumeParts } from '../../storage/index.ts';
import { kubeletConfiguration } from '../kubelet-port/configuration.ts';
import { KubeletPort } from '../kubelet-port/kubelet-port.ts';
import { NodeLogSearch } from '../server/log-search/node-search.ts';
import { StreamsServer } from '../server/server.ts';
import type { VolumeSources } from '../server/volumes.ts';
import { UsageStats } from '../stats/usage-stats.ts';
import { usageMeter } from '../usage-history/meter.ts';
import { UsageHistory } from '../usage-history/usage-history.ts';
import type { DiskParts } from './disk.ts';
import type { LayoutParts } from './layout.ts';
import type { NodeContext } from './node.ts';
import type { PodParts } from './pods.ts';
import type { StandbyParts } from './standby.ts';

export interface ServingContext extends NodeContext, LocalVolumeParts, CsiParts, LayoutParts, PodParts, DiskParts, StandbyParts {
  dns: ClusterDns;
  ingress: IngressServer;
  endpointsSynced(revision: number, signal: AbortSignal): Promise<void>;
  later: { testConnection(test: ConnectionTest, signal: AbortSignal): Promise<ConnectionResult> };
}

export function servingPart(context: ServingContext): { kubeletPort: KubeletPort | undefined } {
  const { options, client, executor, cgroups, images, hostInfo, clock, logger, later, onStart, defer, run } = context;
  const { containers, statusUpdater, ledger, warnNode, manager, diskMeter } = context;
  const { dns, ingress, endpointsSynced, localDisk, drivers, driverVolumes } = context;
  const { nodeName, dataDir } = options;

  const stats = new UsageStats({
    nodeName,
    dataDir,
    pods: () => manager.all(),
    cgroups,
    hostInfo,
    images,
    disk: diskMeter,
    driverVolumes,
    volumeSpace: localDisk.space,
    clock,
    logger,
  });
  const measure = usageMeter(stats, cgroups);
  const history = new UsageHistory({ nodeName, dir: join(dataDir, 'usage'), measure, clock, logger });

  const { retainedLogs, namespaceUids } = context.layout;
  const records = () => manager.all().map(({ record }) => record);
  const keepFree = (capacity: number) => context.diskShares(capacity).volumes;
  const server = new StreamsServer({
    socketPath: options.agentSocket,
    dataDir,
    manager,
    runtime: containers.runtime,
    sessions: containers.sessions,
    sandboxes: containers.sandboxes,
    network: context.network,
    executor,
    images,
    imageSpace: context.imageSpace,
    standby: context.standby,
    imageBlobs: new BlobStore({ dataDir, keepFree, keepInodes: context.inodesFloor, logger }),
    cri: context.cri,
    drivers,
    driverVolumes,
    stats,
    history,
    retainedLogs,
    logSearch: new NodeLogSearch({ nodeName, dataDir, pods: records, namespaceUids, retainedLogs, clock }),
    volumes: volumeSourcesOf(context),
    ingress,
    dns,
    configuration: () => kubeletConfiguration(options, dns.servers),
    summary: async () => ({
      capacity: hostInfo.capacity,
      allocatable: ledger.allocatable,
      reserved: ledger.reserved(),
      usage: await hostInfo.usage(),
    }),
    onImagesChanged: () => {
      statusUpdater.refresh();
      for (const worker of manager.all()) worker.runs().waits.onImagesAdded();
    },
    endpointsSynced,
    testConnection: (test, signal) => later.testConnection(test, signal),
    clock,
    logger,
  });
  onStart(() => server.listen());
  defer(() => server.close());

  const kubeletPort =
    options.kubelet &&
    new KubeletPort({
      ...options.kubelet,
      nodeName,
      client,
      clock,
      logger,
      respond: (request, response) => void server.respond(request, response),
      warn: (message) => warnNode('KubeletPortUnavailable', message),
      onChange: () => statusUpdater.refresh(),
    });
  defer(() => kubeletPort?.close());

  run(history);
  // Stops first: that aborts the measurements for which the history and requests wait.
  defer(() => stats.stop());

  return { kubeletPort };
}

/** What the agent serves below /volumes. */
export function volumeSourcesOf({ localDisk, localVolumes, mirrors }: LocalVolumeParts): VolumeSources {
  return {
    moves: localVolumes.moves,
    backups: localVolumes.backups,
    left: (signal) => localVolumes.left(signal),
    purge: (handle, signal) => localVolumes.purge(handle, signal),
    trash: localDisk.trash,
    mirrors,
  };
}
