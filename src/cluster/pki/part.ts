/** The parts that issue certificates and rotate the cluster's keys. */
import { issuedKey, madeByIn, recordIdFrom } from '../../api/access/issued/records.ts';
import type { Api } from '../../api/types.ts';
import { timeoutSignal } from '../../lib/time/clock.ts';
import type { TlsFiles } from '../../machinery/access/credentials.ts';
import type { OpenedCluster } from '../membership/bootstrap.ts';
import type { HealthTable } from '../membership/health-table.ts';
import { keepOwnCertificate } from '../membership/index.ts';
import type { OwnMembership } from '../membership/node.ts';
import type { Updates } from '../membership/worker-part.ts';
import type { ClusterRelay } from '../membership/workers/cluster-relay.ts';
import type { PartContext } from '../part.ts';
import type { StateReplica } from '../state/state-replica.ts';
import { certificateSigner } from './certificate-requests.ts';
import { CurrentKeys } from './current-keys.ts';
import { RotationTask } from './leader.ts';
import { clusterKeySync } from './node.ts';
import { KubeconfigIssuer } from './users/issuer.ts';
import { UserAdministration } from './users/users.ts';

/** A certificate is handed out only once it is recorded. The controller retries. */
const recordTimeoutMs = 10_000;

interface Needs {
  api: Api;
  opened: OpenedCluster;
  state: StateReplica;
  membership: OwnMembership;
  health: HealthTable;
  agent: { signTokensWith(tokenKey: string): void; renewTls(tls: TlsFiles): void };
  /** The renewal of the API server's certificates. */
  renewal: { now(): void };
  relay: ClusterRelay;
  updates: Updates;
}

type Node<Names extends keyof Needs> = PartContext & Pick<Needs, Names>;

export function issuerPart({ config, api, opened: { ca, encryption }, host, clock }: Node<'api' | 'opened'>) {
  const { store } = encryption;
  const node = config.nodeName;
  const issuer = new KubeconfigIssuer({ ca, registry: api.certificates, nodeName: node, host });
  const certificates = certificateSigner(ca, host, (cert, caCert, request) => {
    const stored = request && store.get(issuedKey(recordIdFrom(request.uid)));
    // A request has no record if a node or an earlier release has created it.
    const madeBy = stored ? madeByIn(stored) : request && [request.username];
    return api.certificates.add(
      cert,
      { purpose: 'request', nodeName: node, caCert, madeBy },
      timeoutSignal(clock, recordTimeoutMs),
    );
  });
  return { issuer, certificates, people: new UserAdministration({ api, store, issuer, clock }) };
}

export function keyRotationPart(node: Node<'api' | 'opened' | 'state' | 'membership' | 'health' | 'agent' | 'renewal'>) {
  const { api, opened, membership, health, agent, renewal, host, clock, logger } = node;
  const { encryption, ca } = opened;
  const common = { keys: opened.clusterKeys, store: node.state.cluster, ownId: node.identity.id, logger };
  node.run(clusterKeySync({ ...common, sendRequest: membership.sendRequest, clock }));
  node.whileLeading(() => [new RotationTask({ ...common, encryption, api, nodeHealth: health, host, clock: host.alignedClock })]);
  const keys = new CurrentKeys({ store: encryption.store, ca, clock, logger });
  keys.onChange(() => {
    api.certificates.review();
    renewal.now();
    if (keys.credentials.tokenKey !== undefined) agent.signTokensWith(keys.credentials.tokenKey);
  });
  return { keys: node.run(keys) };
}

/** A worker's kubelet certificate and token key. The caller starts `certificate` once the control plane knows this node. */
export function workerKeysPart(node: Node<'relay' | 'agent' | 'updates'>) {
  const { config, relay, agent, updates, defer, host, clock, logger } = node;
  const second = host.network.secondAddress(config.nodeIp);
  const certificate = keepOwnCertificate({
    relay,
    nodeName: config.nodeName,
    addresses: [config.nodeIp, ...(second ? [second] : [])],
    onTls: (tls) => agent.renewTls(tls),
    keys: host.keys,
    clock,
    logger,
  });
  defer(() => certificate.stop());
  let lastCa: string | undefined;
  updates(({ tokenKey, authority }) => {
    if (tokenKey !== undefined) agent.signTokensWith(tokenKey);
    if (authority !== lastCa) certificate.now();
    lastCa = authority;
  });
  return { certificate };
}
