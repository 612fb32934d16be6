/** Gathers the facts of the production checklist on request. */
import { storedList, storedObject } from '../../api/objects/lookups.ts';
import type { Api } from '../../api/types.ts';
import { lackingClaims } from '../../backup/points/point.ts';
import { portsOf } from '../../config/node-ports.ts';
import { familyOf } from '../../lib/net/addresses.ts';
import { type Checklist, dismissedAnnotation, listIn, verifiedAnnotation } from '../../machinery/diagnosis/checklist.ts';
import type { IngressClass, PersistentVolume, PersistentVolumeClaim } from '../../machinery/kinds/kind-types.ts';
import type { ClusterSettings, Node, Service } from '../../machinery/kinds/types.ts';
import { observeApi, observeIngress, systemReachIo } from '../../machinery/network/address-reach.ts';
import { settingsName } from '../../machinery/settings/cluster-settings.ts';
import { wantsBackup } from '../../machinery/volumes/backups.ts';
import { pendingChoices } from '../../machinery/volumes/restoring.ts';
import { isPublicIp } from '../../network/index.ts';
import { acceptedCas } from '../../records/pki.ts';
import type { MemberView } from '../../rpc/messages/membership.ts';
import type { Handlers } from '../../rpc/table.ts';
import type { ClusterStore } from '../../store/types.ts';
import { alertsIn } from '../alert-record.ts';
import { backupStateIn, pointVolumes, volumeCoverage } from '../backup/index.ts';
import type { MemberAdministration } from '../membership/administration.ts';
import type { OpenedCluster } from '../membership/bootstrap.ts';
import { isWithin } from '../membership/index.ts';
import type { PartContext } from '../part.ts';
import type { SettingsWatcher } from '../settings/node.ts';
import { type ChecklistFacts, checklistItems } from './items.ts';

/** The firewall of a node that takes longer is unknown. */
const agentTimeoutMs = 5_000;

interface Needs extends PartContext {
  encryption: { store: ClusterStore };
  api: Api;
  opened: Pick<OpenedCluster, 'ca'>;
  administration: MemberAdministration;
  shared: SettingsWatcher;
}

export function checklistPart(node: Needs) {
  const handlers: Handlers<'GET /checklist'> = { 'GET /checklist': () => readChecklist(node) };
  return { handlers };
}

async function readChecklist(node: Needs): Promise<Checklist> {
  const { config, encryption, api, administration, shared } = node;
  const store = encryption.store.local;
  const nodes = storedList<Node>(store, 'core/nodes');
  const members = await administration.list();
  const [hosts, reach] = await Promise.all([
    Promise.all(members.filter(({ witness }) => !witness).map((member) => queryHost(api, member))),
    observe(node, nodes),
  ]);

  const settings = storedObject<ClusterSettings>(store, 'kontiki.io/clustersettings', settingsName);
  const backup = shared.backup ?? shared.now.backup;
  const persistentVolumes = storedList<PersistentVolume>(store, 'core/persistentvolumes');
  const volumes = pointVolumes({
    volumes: persistentVolumes,
    claims: storedList<PersistentVolumeClaim>(store, 'core/persistentvolumeclaims'),
    pods: [],
    allVolumes: backup.allVolumes,
  });

  const items = checklistItems({
    members,
    hosts,
    ports: portsOf(config),
    apiPort: config.api.port,
    settings: { ...shared.now, backup },
    apiAddress: shared.sharedAddress,
    network: networkOf(node),
    reach,
    nodes,
    classes: storedList<IngressClass>(store, 'networking.k8s.io/ingressclasses'),
    findService: (namespace, name) => storedObject<Service>(store, 'core/services', `${namespace}/${name}`),
    backups: backupStateIn(store),
    lackingClaims: lackingClaims({ volumes }),
    failedClaims: volumeCoverage(persistentVolumes.filter(wantsBackup)).failedVolumes?.map(({ claim }) => claim) ?? [],
    isRestorePending: pendingChoices(persistentVolumes).size > 0,
    verified: listIn(settings, verifiedAnnotation),
    alerts: alertsIn(store),
    dismissed: listIn(settings, dismissedAnnotation),
  });
  return { items };
}

async function observe({ config, opened, shared }: Needs, nodes: readonly Node[]): Promise<ChecklistFacts['reach']> {
  const { api: [apiHost] = [], ingress: ingressHost, isBalanced = false } = shared.external;
  const cluster = { nodes, apiPort: config.api.port, ca: acceptedCas(opened.ca), vip: shared.sharedAddress };
  const [api, ingress] = await Promise.all([
    apiHost ? observeApi(apiHost, cluster, systemReachIo) : undefined,
    ingressHost ? observeIngress(ingressHost, isBalanced, cluster, systemReachIo) : undefined,
  ]);
  return { api, ingress };
}

/** Hosts of a LAN often have public IPv6 addresses. */
function networkOf({ config: { nodeIp, nodeExternalIp }, host: { network } }: Needs): ChecklistFacts['network'] {
  const isPublic = [...network.addresses(), nodeExternalIp].some((ip) => ip && familyOf(ip) === 'IPv4' && isPublicIp(ip));
  return !isPublic && network.subnets().some(({ range }) => isWithin(range, nodeIp)) ? 'lan' : 'rented';
}

async function queryHost(api: Api, { name, verdict }: MemberView) {
  const pending =
    verdict === 'dead' ? undefined : api.callAgent({ nodeName: name, path: '/firewall', timeoutMs: agentTimeoutMs });
  // The item names the nodes that did not respond.
  const response = (await pending?.catch(() => undefined)) as { deniesByDefault?: boolean } | undefined;
  return { name, hasFirewall: response?.deniesByDefault };
}
