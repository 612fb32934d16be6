/** Paths below dataDir. They are defined here only, so that all processes agree. */
export function pathsOf(dataDir: string) {
  return {
    identity: `${dataDir}/identity.json`,
    members: `${dataDir}/members.json`,
    audit: `${dataDir}/audit/audit.log`,
    clusterKey: `${dataDir}/cluster.key`,
    restorePlan: `${dataDir}/restore.json`,
    history: `${dataDir}/past`,
    repositories: `${dataDir}/repositories`,
    upgrade: `${dataDir}/upgrade`,
    raft: `${dataDir}/raft`,
    store: `${dataDir}/store`,
    agent: `${dataDir}/agent`,
    run: `${dataDir}/run`,
    lock: `${dataDir}/run/daemon.pid`,
    apiSocket: `${dataDir}/run/api.sock`,
    agentSocket: `${dataDir}/run/agent.sock`,
    streamsSocket: `${dataDir}/run/streams.sock`,
    leaseSocket: `${dataDir}/run/lease.sock`,
    imagesSocket: `${dataDir}/run/images.sock`,
    awayFile: `${dataDir}/run/away`,
    aloneFile: `${dataDir}/run/alone`,
    cloneFile: `${dataDir}/run/clone`,
    quorumFile: `${dataDir}/run/quorum.json`,
    quorumAlertFile: `${dataDir}/run/quorum-alert.json`,
    disabledBuiltIns: `${dataDir}/run/disabled-built-ins`,
    adoptedDefaults: `${dataDir}/run/adopted-defaults`,
    controlSocket: `${dataDir}/run/control.sock`,
    rpcSocket: `${dataDir}/run/door.sock`,
    kubeconfig: `${dataDir}/admin.kubeconfig`,
  };
}
export type NodePaths = ReturnType<typeof pathsOf>;
