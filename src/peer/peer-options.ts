import type { NodeConfig, NodePaths } from '../config/config.ts';
import type { Identity } from '../data-dir/identity.ts';
import { replicationSocketIn } from '../storage/index.ts';

/** The peer thread's options that control-plane nodes and workers share. */
export function commonPeerOptions(config: NodeConfig, identity: Identity, paths: NodePaths) {
  return {
    id: identity.id,
    privateKey: identity.privateKey,
    incarnation: identity.incarnation,
    nodeName: config.nodeName,
    dataDir: config.dataDir,
    nodeIp: config.nodeIp,
    externalIp: config.nodeExternalIp,
    peerPort: config.peer.port,
    agentSocket: paths.agentSocket,
    streamsSocket: paths.streamsSocket,
    leaseSocket: paths.leaseSocket,
    imagesSocket: paths.imagesSocket,
    replicationSocket: replicationSocketIn(paths.agent),
    aloneFile: paths.aloneFile,
    awayFile: paths.awayFile,
    rpcSocket: paths.rpcSocket,
    logLevel: config.log.level,
  };
}
