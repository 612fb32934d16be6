/** Finds the objects for each row of table.ts. A spec does not show what a program does, so some may work either way. */

import { isAtLeast, versionIn } from '../../lib/version.ts';
import { type HelmChart, helmChartConfigs, helmCharts, inputsOf } from '../helm/helm-charts.ts';
import type { ClusterSettings, KubeObject } from '../kinds/types.ts';
import { addressesOf, requestedAddresses, requestIn } from '../network/address-requests.ts';
import { hostFirewallAnnotation } from '../network/host-firewall.ts';
import { networkAttachmentDefinitions } from '../network/network-attachments.ts';
import { meshIdentityOf } from '../network/tunnel-ports.ts';
import { controlPlaneLabel } from '../nodes/node-role.ts';
import { isComposePod } from '../pods/anonymous-volumes.ts';
import { dataPathsOf } from '../pods/bind-mounts.ts';
import { permissionUses } from '../pods/compose-permissions.ts';
import * as r from '../resources/resources.ts';
import type { ManifestsConfig } from '../settings/repositories.ts';
import { wantsBackup } from '../volumes/backups.ts';
import { sharedModeOf } from '../volumes/shared.ts';
import { isSnapshot, volumeSnapshots } from '../volumes/snapshots.ts';
import { anyOf, containers, type Finder, objects, workloads } from './survey.ts';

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
  spec: { addresses?: object[]; infrastructure?: { annotations?: Record<string, string> } };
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
const usesAcme = ({ metadata }: KubeObject) => metadata.annotations?.['kontiki.io/acme-directory'];
const repositoriesOf = ({ spec }: ClusterSettings) =>
  (spec?.manifests as Partial<ManifestsConfig> | undefined)?.repositories ?? [];

export const proxiedServers = anyOf(
  objects(clusterScoped('admissionregistration.k8s.io', 'MutatingWebhookConfiguration'), hasUrl),
  objects(clusterScoped('admissionregistration.k8s.io', 'ValidatingWebhookConfiguration'), hasUrl),
  objects(r.customResourceDefinitions, ({ spec }) => spec?.conversion?.webhook?.clientConfig?.url),
  objects(r.ingressClasses, usesAcme),
  objects(clusterScoped('gateway.networking.k8s.io', 'GatewayClass', 'gatewayclasses'), usesAcme),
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

export const choosingSecretNamespace = objects(r.storageClasses, ({ parameters = {} }) =>
  Object.entries(parameters).some(([key, value]) => key.endsWith('secret-namespace') && /\$\{pvc\.(?!namespace\})/.test(value)),
);
