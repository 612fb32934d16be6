/**
 * Kubernetes' defaults for pods and pod templates. Tools depend on them: diff, apply and debug compare or dereference these values. Source:
 * the API reference's field documentation. Everything here is idempotent and changes its argument in place.
 */

import type { Container, PodSpec, Probe, Volume } from '../kinds/types.ts';
import { canonicalQuantity, isQuantity } from '../values/quantity.ts';
import { type Amounts, podAmounts, shareable, sharesResources } from './pod-resources.ts';

type Handler = Pick<Probe, 'httpGet'>;
type ProjectedSource = NonNullable<NonNullable<Volume['projected']>['sources']>[number];
type DownwardItem = NonNullable<NonNullable<Volume['downwardAPI']>['items']>[number];

const fileMode = 0o644;
const tokenExpirationSeconds = 3600;

/** Defaults for both pods and templates. */
export function setPodSpecDefaults(spec: PodSpec): void {
  spec.containers ??= [];
  spec.restartPolicy ||= 'Always';
  spec.terminationGracePeriodSeconds ??= 30;
  spec.dnsPolicy ||= 'ClusterFirst';
  spec.schedulerName ||= 'default-scheduler';
  spec.securityContext ??= {};
  setServiceAccountAlias(spec);
  for (const container of allContainers(spec)) setContainerDefaults(container);
  for (const volume of spec.volumes ?? []) setVolumeDefaults(volume);
  if (spec.resources) canonicalizeResources(spec.resources);
  canonicalizeQuantities(spec.overhead);
}

/**
 * Defaults for pods only: a template gets them when a pod is created from it. Without `account`, a pod without a service account stays that
 * way, as static pods do.
 */
export function setPodOnlyDefaults(spec: PodSpec, { account = true } = {}): void {
  spec.enableServiceLinks ??= true;
  if (account) spec.serviceAccountName ||= 'default';
  setServiceAccountAlias(spec);
  for (const container of [...spec.containers, ...(spec.initContainers ?? [])]) {
    requestsFromLimits(container);
    if (spec.hostNetwork) hostPortsOnHostNetwork(container);
  }
  if (sharesResources(spec)) setSharedRequests(spec);
}

/** All containers; for defaults, ephemeral ones have the same fields. */
function allContainers(spec: PodSpec): Container[] {
  return [...spec.containers, ...(spec.initContainers ?? []), ...((spec.ephemeralContainers ?? []) as Container[])];
}

/** `serviceAccount` is the field's old name; both are always set. */
function setServiceAccountAlias(spec: PodSpec): void {
  spec.serviceAccountName ||= spec.serviceAccount || undefined;
  if (spec.serviceAccountName) spec.serviceAccount = spec.serviceAccountName;
  else delete spec.serviceAccountName;
}

function setContainerDefaults(container: Container): void {
  container.imagePullPolicy ||= pullPolicyFor(container.image ?? '');
  container.terminationMessagePath ||= '/dev/termination-log';
  container.terminationMessagePolicy ||= 'File';
  container.resources ??= {};
  canonicalizeResources(container.resources);
  for (const port of container.ports ?? []) port.protocol ||= 'TCP';
  for (const variable of container.env ?? []) {
    const from = variable.valueFrom;
    if (from?.fieldRef) from.fieldRef.apiVersion ||= 'v1';
    if (from?.resourceFieldRef) setDivisor(from.resourceFieldRef);
    if (from?.fileKeyRef) from.fileKeyRef.optional ??= false;
  }
  for (const probe of [container.livenessProbe, container.readinessProbe, container.startupProbe]) {
    if (probe) setProbeDefaults(probe);
  }
  forgetStopSignal(container);
  if (container.lifecycle?.postStart) setHandlerDefaults(container.lifecycle.postStart);
  if (container.lifecycle?.preStop) setHandlerDefaults(container.lifecycle.preStop);
}

/** Kubernetes accepts but drops this field, because its feature (ContainerStopSignals) is alpha. */
function forgetStopSignal(container: Container): void {
  const lifecycle = container.lifecycle as (Container['lifecycle'] & { stopSignal?: string }) | undefined;
  if (lifecycle?.stopSignal === undefined) return;
  delete lifecycle.stopSignal;
  if (Object.keys(lifecycle).length === 0) delete container.lifecycle;
}

const registryHost = /^([a-z0-9]+(-+[a-z0-9]+)*(\.[a-z0-9]+(-+[a-z0-9]+)*)*|\[[0-9a-f:]+\])(:\d+)?$/i;
const repositoryPart = /^[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*$/;
const repositoryLengthMax = 255;

function isRepository(reference: string): boolean {
  const parts = reference.replace(/:[^:/]*$/, '').split('/');
  const hasHost = parts.length > 1 && /[.:A-Z]/.test(parts[0] ?? '') && registryHost.test(parts[0] ?? '');
  const path = parts.slice(hasHost ? 1 : 0).join('/');
  const full = path.includes('/') ? path : `library/${path}`;
  return full.length <= repositoryLengthMax && full.split('/').every((part) => repositoryPart.test(part));
}

/** Always for `latest` (explicit or implied). IfNotPresent for other tags, for digests, and for names that do not parse. */
function pullPolicyFor(image: string): string {
  const [reference = '', digest] = image.split('@');
  const lastPart = reference.slice(reference.lastIndexOf('/') + 1);
  const tag = lastPart.includes(':') ? lastPart.slice(lastPart.indexOf(':') + 1) : digest ? '' : 'latest';
  return tag === 'latest' && isRepository(reference) ? 'Always' : 'IfNotPresent';
}

/** Zero counts as missing, since Kubernetes cannot distinguish them here. */
function setProbeDefaults(probe: Probe): void {
  probe.timeoutSeconds ||= 1;
  probe.periodSeconds ||= 10;
  probe.successThreshold ||= 1;
  probe.failureThreshold ||= 3;
  setHandlerDefaults(probe);
  if (probe.grpc) probe.grpc.service ??= '';
}

function setHandlerDefaults(handler: Handler): void {
  if (!handler.httpGet) return;
  handler.httpGet.path ||= '/';
  handler.httpGet.scheme ||= 'HTTP';
}

function requestsFromLimits(container: Container): void {
  const limits = container.resources?.limits;
  if (!container.resources || !limits) return;
  for (const [name, quantity] of Object.entries(limits)) {
    container.resources.requests ??= {};
    container.resources.requests[name] ??= quantity;
  }
}

/** A missing pod-level request is the sum of the containers' requests, or the pod-level limit. */
function setSharedRequests(spec: PodSpec): void {
  const { requests, limits } = spec.resources!;
  const { resources: _shared, ...alone } = spec;
  const sums = podAmounts(alone, 'requests', { overhead: false });
  const requested: Amounts = { ...requests };
  for (const name of shareable) {
    const amount = requests?.[name] ?? sums[name] ?? limits?.[name];
    if (amount !== undefined) requested[name] = amount;
  }
  spec.resources = { ...spec.resources, requests: requested };
}

function hostPortsOnHostNetwork(container: Container): void {
  for (const port of container.ports ?? []) port.hostPort ||= port.containerPort;
}

function setVolumeDefaults(volume: Volume): void {
  const { name: _name, ...sources } = volume;
  if (!Object.values(sources).some((source) => source != null)) volume.emptyDir = {};
  if (volume.secret) volume.secret.defaultMode ??= fileMode;
  if (volume.configMap) volume.configMap.defaultMode ??= fileMode;
  setSourceDefaults(volume);
  if (volume.emptyDir?.sizeLimit) volume.emptyDir.sizeLimit = canonical(volume.emptyDir.sizeLimit);
  if (volume.image) volume.image.pullPolicy ||= pullPolicyFor(volume.image.reference ?? '');
  if (volume.ephemeral?.volumeClaimTemplate?.spec) volume.ephemeral.volumeClaimTemplate.spec.volumeMode ??= 'Filesystem';
  if (volume.downwardAPI) {
    volume.downwardAPI.defaultMode ??= fileMode;
    setDownwardDefaults(volume.downwardAPI.items);
  }
  if (volume.projected) {
    volume.projected.defaultMode ??= fileMode;
    for (const source of volume.projected.sources ?? []) setProjectedDefaults(source);
  }
}

/** `holder` is a pod volume or a PersistentVolume spec. */
export function setSourceDefaults({ hostPath, iscsi, rbd, scaleIO, azureDisk }: Omit<Volume, 'name'>): void {
  if (hostPath) hostPath.type ??= '';
  if (iscsi) iscsi.iscsiInterface ||= 'default';
  if (rbd)
    Object.assign(rbd, { pool: rbd.pool || 'rbd', user: rbd.user || 'admin', keyring: rbd.keyring || '/etc/ceph/keyring' });
  if (azureDisk) {
    azureDisk.cachingMode ??= 'ReadWrite';
    azureDisk.kind ??= 'Shared';
    azureDisk.fsType ??= 'ext4';
    azureDisk.readOnly ??= false;
  }
  if (scaleIO) {
    scaleIO.storageMode ||= 'ThinProvisioned';
    scaleIO.fsType ||= 'xfs';
  }
}

function setProjectedDefaults(source: ProjectedSource): void {
  if (source.serviceAccountToken) source.serviceAccountToken.expirationSeconds ??= tokenExpirationSeconds;
  if (source.downwardAPI) setDownwardDefaults(source.downwardAPI.items);
}

function setDownwardDefaults(items: DownwardItem[] | undefined): void {
  for (const item of items ?? []) {
    if (item.fieldRef) item.fieldRef.apiVersion ||= 'v1';
    if (item.resourceFieldRef) setDivisor(item.resourceFieldRef);
  }
}

function setDivisor(reference: { divisor?: string }): void {
  reference.divisor = reference.divisor ? canonical(reference.divisor) : '0';
}

/** `1024Mi` and `1Gi` are equal; storing the shorter form makes comparisons of objects reliable. */
export function canonicalizeQuantities(quantities: Record<string, string> | undefined): void {
  for (const [name, quantity] of Object.entries(quantities ?? {})) {
    if (quantities && quantity != null) quantities[name] = canonical(quantity);
  }
}

function canonicalizeResources(resources: { requests?: Record<string, string>; limits?: Record<string, string> }): void {
  canonicalizeQuantities(resources.requests);
  canonicalizeQuantities(resources.limits);
}

/** Invalid quantities stay unchanged, so that validation reports them. */
const canonical = (quantity: string | number): string =>
  isQuantity(quantity) ? canonicalQuantity(quantity) : (quantity as string);
