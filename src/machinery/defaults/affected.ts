/** Finds the objects for each row of table.ts. A spec does not show what a program does, so some may work either way. */

import { familyOf } from '../../lib/net/addresses.ts';
import { isAtLeast, versionIn } from '../../lib/version.ts';
import { type HelmChart, helmChartConfigs, helmCharts, inputsOf } from '../helm/helm-charts.ts';
import type { ClusterSettings, KubeObject } from '../kinds/types.ts';
import { ordersMaxDefault, ordersMaxOf } from '../network/acme-limits.ts';
import { AddressHolders } from '../network/address-holders.ts';
import { addressesOf, requestedAddresses, requestIn } from '../network/address-requests.ts';
import { hostFirewallAnnotation } from '../network/host-firewall.ts';
import { isOpen } from '../network/host-ports.ts';
import { networkAttachmentDefinitions } from '../network/network-attachments.ts';
import { meshIdentityOf } from '../network/tunnel-ports.ts';
import { controlPlaneLabel } from '../nodes/node-role.ts';
import { isComposePod } from '../pods/anonymous-volumes.ts';
import { confinesNothing, localProfileOf } from '../pods/apparmor.ts';
import { dataPathsOf } from '../pods/bind-mounts.ts';
import { permissionUses } from '../pods/compose-permissions.ts';
import { exemptionOf } from '../pods/lease-loss.ts';
import { claimsToBeStatic, isMirrorPod } from '../pods/mirror-pods.ts';
import * as r from '../resources/resources.ts';
import type { ManifestsConfig } from '../settings/repositories.ts';
import { wantsBackup } from '../volumes/backups.ts';
import { isReachable } from '../volumes/binding.ts';
import { localVolumeOf } from '../volumes/local.ts';
import { listedLookup } from '../volumes/outside-lookups.ts';
import { outsideWriteOf } from '../volumes/outside-writers.ts';
import { claimKeysOf } from '../volumes/pod-claims.ts';
import { sharedModeOf } from '../volumes/shared.ts';
import { isSnapshot, volumeSnapshots } from '../volumes/snapshots.ts';
import { anyOf, containers, type Finder, objects, type Survey, workloads } from './survey.ts';

export const publishedPorts = anyOf(
  objects(r.services, ({ spec }) => spec?.type === 'NodePort' || spec?.type === 'LoadBalancer' || spec?.externalIPs?.length),
  containers(({ ports = [] }, pod) => !pod.spec?.hostNetwork && ports.some(({ hostPort }) => hostPort)),
);

export const avoidingControlPlane = workloads(({ spec }) => {
  const terms = spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
  return terms
    .flatMap(({ matchExpressions = [] }) => matchExpressions)
    .some(({ key, operator }) => key === controlPlaneLabel && ['DoesNotExist', 'NotIn'].includes(operator));
});

export const unmirroredRegistries: Finder = async ({ node }) =>
  node?.unmirroredRegistries().map((host) => `registry ${host}`) ?? [];

export const firewalledNodes = anyOf(
  async ({ node }) => (node && (await node.hasFirewall()) ? [`Node ${node.name}`] : []),
  objects(r.nodes, ({ metadata }) => metadata.annotations?.[hostFirewallAnnotation]),
);

export const withUnknownFirewall: Finder = (survey) =>
  objects(r.nodes, ({ metadata, status }) => {
    const version = versionIn(status?.nodeInfo?.kubeletVersion);
    return version && !isAtLeast(version, '1.1.0') && metadata.name !== survey.node?.name;
  })(survey);

interface Gateway extends KubeObject {
  spec: {
    addresses?: object[];
    listeners?: { tls?: { certificateRefs?: { name?: string }[] } }[];
    infrastructure?: { annotations?: Record<string, string> };
  };
}

const gateways: r.Resource<Gateway> = {
  group: 'gateway.networking.k8s.io',
  version: 'v1',
  resource: 'gateways',
  kind: 'Gateway',
  namespaced: true,
};

export const requestingAddresses = anyOf(
  objects(r.services, (service) => {
    const { metadata, spec } = service;
    const isAnnotated = spec?.type === 'LoadBalancer' && !spec.loadBalancerClass && requestIn(metadata.annotations);
    return isAnnotated && requestedAddresses(service).some((ip) => !addressesOf(service).includes(ip));
  }),
  objects(gateways, ({ spec }) => spec.addresses?.length || requestIn(spec.infrastructure?.annotations)),
);

export const encryptingNodes = objects(r.nodes, meshIdentityOf);

interface WebhookConfiguration extends KubeObject {
  webhooks?: { clientConfig: { url?: string } }[];
}

function clusterScoped<T extends KubeObject>(group: string, kind: string, resource = `${kind.toLowerCase()}s`): r.Resource<T> {
  return { group, version: 'v1', kind, resource, namespaced: false };
}

const hasUrl = ({ webhooks }: WebhookConfiguration) => webhooks?.some(({ clientConfig }) => clientConfig.url);
const gatewayClasses = clusterScoped('gateway.networking.k8s.io', 'GatewayClass', 'gatewayclasses');
const usesAcme = ({ metadata }: KubeObject) => metadata.annotations?.['kontiki.io/acme-directory'];
const repositoriesOf = ({ spec }: ClusterSettings) =>
  (spec?.manifests as Partial<ManifestsConfig> | undefined)?.repositories ?? [];

export const proxiedServers = anyOf(
  objects(clusterScoped('admissionregistration.k8s.io', 'MutatingWebhookConfiguration'), hasUrl),
  objects(clusterScoped('admissionregistration.k8s.io', 'ValidatingWebhookConfiguration'), hasUrl),
  objects(r.customResourceDefinitions, ({ spec }) => spec?.conversion?.webhook?.clientConfig?.url),
  objects(r.ingressClasses, usesAcme),
  objects(gatewayClasses, usesAcme),
  objects(r.clusterSettings, (one) => one.spec?.openId || repositoriesOf(one).some(({ git }) => git?.startsWith('http:'))),
);

export const withDefaultSeccomp = containers(({ securityContext }, { spec }) => {
  const profile = securityContext?.seccompProfile ?? spec?.securityContext?.seccompProfile;
  return !securityContext?.privileged && (profile?.type ?? 'RuntimeDefault') === 'RuntimeDefault';
});

const bareCapability = (name: string) => name.toUpperCase().replace(/^CAP_/, '');

export const addingAndDropping = containers(({ securityContext }, pod) => {
  const { add = [], drop = [] } = securityContext?.capabilities ?? {};
  return !isComposePod(pod) && add.some((name) => drop.map(bareCapability).includes(bareCapability(name)));
});

export const allWorkloads = workloads(() => true);

export const allNodes = objects(r.nodes, () => true);

export const privileged = containers(({ securityContext }, pod) => securityContext?.privileged && !isComposePod(pod));

export const mountingConsole = containers(({ securityContext, volumeMounts = [] }, { spec }) => {
  const withConsole = spec?.volumes?.filter(({ hostPath }) => hostPath && /^\/dev(\/console)?\/?$/.test(hostPath.path)) ?? [];
  return !securityContext?.privileged && withConsole.some(({ name }) => volumeMounts.some((mount) => mount.name === name));
});

export const claimingPrivileges = workloads((pod) => {
  const all = [...(pod.spec?.initContainers ?? []), ...(pod.spec?.containers ?? [])];
  return (claimsToBeStatic(pod) && !isMirrorPod(pod)) || all.some((one) => confinesNothing(localProfileOf(pod, one)));
});

export const requiringAppArmor = containers(({ securityContext }, { spec }) => {
  const profile = securityContext?.appArmorProfile ?? spec?.securityContext?.appArmorProfile;
  return !securityContext?.privileged && profile?.type === 'RuntimeDefault';
});

export const withoutMemoryLimit = containers(({ resources }) => !resources?.limits?.memory);

export const withStorageLimit = containers(({ resources }) => resources?.limits?.['ephemeral-storage']);

export const backupTargets = objects(r.clusterSettings, ({ spec }) => spec?.backup);

export const withoutStateBudget = objects(r.clusterSettings, ({ spec }) => !(spec?.state as { budgetMiB?: number })?.budgetMiB);

export const backedUpVolumes = objects(r.persistentVolumes, wantsBackup);

export const retainedSnapshots: Finder = async (survey) => {
  const existing = new Set((await survey.list(volumeSnapshots)).map(({ metadata }) => metadata.uid));
  return objects(r.persistentVolumes, (volume) => isSnapshot(volume) && !existing.has(volume.spec?.claimRef?.uid))(survey);
};

export const waitingSharedClaims = objects(r.persistentVolumeClaims, (claim) => sharedModeOf(claim) && !claim.spec?.volumeName);

export const awayFromVolume: Finder = async (survey) => {
  const nodes = new Map((await survey.list(r.nodes)).map((node) => [node.metadata.name, node]));
  const bound = (await survey.list(r.persistentVolumes)).filter((one) => one.status?.phase === 'Bound' && !localVolumeOf(one));
  const byClaim = new Map(bound.map((volume) => [`${volume.spec?.claimRef?.namespace}/${volume.spec?.claimRef?.name}`, volume]));

  return objects(r.pods, (pod) => {
    const node = nodes.get(pod.spec?.nodeName ?? '');
    return node && claimKeysOf(pod).some((key) => byClaim.has(key) && !isReachable(byClaim.get(key)!, node));
  })(survey);
};

const helmInputs: Finder = async (survey) => {
  const charts: HelmChart[] = [...(await survey.list(helmCharts)), ...(await survey.list(helmChartConfigs))];
  return charts.flatMap(({ metadata, spec }) =>
    inputsOf(spec).map((input) => {
      const [resource, name] = input.split('/');
      return `${resource === 'secrets' ? 'Secret' : 'ConfigMap'} ${metadata.namespace}/${name}`;
    }),
  );
};

const repositorySecrets: Finder = async (survey) =>
  (await survey.list(r.clusterSettings)).flatMap(repositoriesOf).flatMap(({ secret }) => (secret ? `Secret ${secret}` : []));

export const privilegedInputs = anyOf(
  helmInputs,
  objects(helmCharts, () => true),
  repositorySecrets,
  objects(networkAttachmentDefinitions, () => true),
);

export const composeWorkloads = workloads(isComposePod);

export const usingComposePermissions = workloads((pod) => permissionUses(pod).some(({ exceedsSpec }) => exceedsSpec));

export const withBindMounts: Finder = async (survey) => {
  const canMove = (await survey.list(r.nodes)).length > 1;
  return canMove ? workloads((pod) => dataPathsOf(pod).length > 0)(survey) : [];
};

/** Leaves out the pods that never fail over. An opt-in counts, since all nodes are about to support it. */
export const writingOutside: Finder = async (survey) => {
  if ((await survey.list(r.nodes)).length < 2) return [];

  const find = await listedLookup(survey.list);
  return objects(r.pods, (pod) => {
    const hasEnded = pod.status?.phase === 'Succeeded' || pod.status?.phase === 'Failed';
    const isTied = exemptionOf(pod) === 'TiedToNode' || pod.metadata.ownerReferences?.some(({ kind }) => kind === 'DaemonSet');
    const { storage = 'unknown' } = outsideWriteOf(pod, find, () => true) ?? {};
    return !hasEnded && !isTied && storage !== 'unknown';
  })(survey);
};

export const choosingSecretNamespace = objects(r.storageClasses, ({ parameters = {} }) =>
  Object.entries(parameters).some(([key, value]) => key.endsWith('secret-namespace') && /\$\{pvc\.(?!namespace\})/.test(value)),
);

export const losingExternalIps: Finder = async (survey) => {
  const holders = new AddressHolders(await survey.list(r.services), await survey.list(r.nodes));
  return objects(r.services, (service) => holders.externalIpObstacles(service).some(Boolean))(survey);
};

export const withSeveralAddresses: Finder = async (survey) => {
  const nodes = await survey.list(r.nodes);
  return objects(r.services, (service) => {
    const ofPool = addressesOf(service).filter((ip) => !nodes.some((node) => isOpen(node, ip)));
    const granted = requestedAddresses(service).filter((ip) => ofPool.includes(ip));
    return !service.spec?.loadBalancerClass && new Set(granted.map(familyOf)).size < granted.length;
  })(survey);
};

interface IngressRoute extends KubeObject {
  spec?: { tls?: { secretName?: string } };
}

const ingressRoutes = ['traefik.io', 'traefik.containo.us'].map(
  (group): r.Resource<IngressRoute> => ({
    group,
    version: 'v1alpha1',
    resource: 'ingressroutes',
    kind: 'IngressRoute',
    namespaced: true,
  }),
);

/** One entry for each Secret that an object orders a certificate for. */
async function certificateRequests(survey: Survey): Promise<{ namespace: string | undefined; secret: unknown }[]> {
  async function of<T extends KubeObject>(resource: r.Resource<T>, secretsOf: (object: T) => unknown[] | undefined) {
    const asking = (await survey.list(resource)).filter(
      ({ metadata }) => metadata.annotations?.['kubernetes.io/tls-acme'] === 'true',
    );
    return asking.flatMap((one) =>
      (secretsOf(one) ?? []).filter(Boolean).map((secret) => ({ namespace: one.metadata.namespace, secret })),
    );
  }

  const lists = await Promise.all([
    of(r.ingresses, ({ spec }) => spec?.tls?.map(({ secretName }) => secretName)),
    of(gateways, ({ spec }) => [spec?.listeners].flat().map((listener) => listener?.tls?.certificateRefs?.[0]?.name)),
    ...ingressRoutes.map((resource) => of(resource, ({ spec }) => [spec?.tls?.secretName])),
  ]);
  return lists.flat();
}

/** It reads no Secrets, so it also names a namespace that has all its certificates. */
export const orderingManyCertificates: Finder = async (survey) => {
  const classes = [...(await survey.list(r.ingressClasses)), ...(await survey.list(gatewayClasses))].filter(usesAcme);
  if (classes.length === 0) return [];

  const ordersMax = Math.min(...classes.map((one) => ordersMaxOf(one) ?? ordersMaxDefault));
  const byNamespace = Map.groupBy(await certificateRequests(survey), ({ namespace }) => namespace);
  const crowded = [...byNamespace].filter(([, requests]) => new Set(requests.map(({ secret }) => secret)).size > ordersMax);
  return crowded.map(([namespace]) => `Namespace ${namespace}`);
};
