/**
 * Admission: requires that a pod's service account exists, and mounts its token, the CA certificate and the namespace into every
 * container, unless the pod opts out.
 */

import type { Random } from '../../../lib/random.ts';
import { delay } from '../../../lib/time/clock.ts';
import { AdmissionError } from '../../../machinery/diagnosis/findings.ts';
import type { Container, Pod, PodSpec, ServiceAccount, Volume } from '../../../machinery/kinds/types.ts';
import { apiReferencesOf, isMirrorPod } from '../../../machinery/pods/mirror-pods.ts';
import { copyJson } from '../../../machinery/values/copy.ts';
import { isDns1123Label } from '../../../machinery/values/names.ts';
import { forbidden } from '../../../machinery/values/status.ts';
import { podTokenSeconds } from '../../access/tokens/service-account-tokens.ts';
import { groupResource } from '../../objects/kind-table.ts';
import { generateName } from '../../objects/object-metadata.ts';
import { namespaceKey, objectOf } from '../../objects/stored-objects.ts';
import type { Target } from '../../requests/types.ts';
import { isAbout, isNewPod, refusal } from '../lookups.ts';
import type { AdmissionContext, AdmissionPlugin, AdmissionRequest } from '../types.ts';
import { unlistedSecret } from './mountable-secrets.ts';

/** Mutates a new pod in place. StatusError 403 when its account does not exist or does not list a required Secret. */
export const serviceAccount: AdmissionPlugin = {
  name: 'ServiceAccount',
  handles: (request) => isNewPod(request) || addsDebugging(request),
  async mutate(request, context) {
    const { object, target } = request;
    if (addsDebugging(request)) return;
    if (isMirrorPod(object as Pod)) return admitMirror(target, object as Pod);
    await awaitServiceAccount(context, target, object as Pod);
    admitServiceAccount(context, target, object as Pod);
  },
  // Only here, since webhooks and presets may add secrets after `mutate`.
  validate(request, { store }) {
    const { metadata, spec } = request.object as Pod;
    const { namespace = '' } = metadata;
    const record = store.get(accountKey(namespace, accountOf(spec)));
    const isDebugging = addsDebugging(request);
    // Otherwise deleting the account would bypass its list of mountable Secrets.
    if (!record && isDebugging) throw refusal(request, missingAccount(namespace, accountOf(spec)));
    if (!record || !spec) return;
    const { ephemeralContainers } = spec;
    const why = unlistedSecret(objectOf(record) as ServiceAccount, isDebugging ? { ephemeralContainers } : spec);
    if (why) throw refusal(request, why);
  },
};

/** Ephemeral containers are added after the pod was admitted. */
const addsDebugging = (request: AdmissionRequest) => isAbout(request, '', 'pods', ['UPDATE'], 'ephemeralcontainers');

export const rootCertificateName = 'kube-root-ca.crt';
const mountPath = '/var/run/secrets/kubernetes.io/serviceaccount';
const volumePrefix = 'kube-api-access-';
const accountName = 'default';
/** The default account of a new namespace appears a moment after the namespace. */
const accountWaitMs = 1_000;
const newNamespaceMs = 10_000;

const missingAccount = (namespace: string, name: string) =>
  `error looking up service account ${namespace}/${name}: serviceaccount "${name}" not found`;
const accountKey = (namespace: string, name: string) => `/registry/core/serviceaccounts/${namespace}/${name}`;

/** A static pod runs without the API, so it cannot use objects from it. */
function admitMirror({ resolved }: Target, { metadata, spec }: Pod): void {
  const what = spec && apiReferencesOf(spec)[0];
  if (what) throw forbidden(groupResource(resolved.kind), metadata.name, `a mirror pod may not reference ${what}`);
}

function accountOf(spec: Partial<PodSpec> | undefined): string {
  return spec?.serviceAccountName || spec?.serviceAccount || accountName;
}

/** Waits a moment for the default account of a new namespace. Does not reject when it stays missing. */
async function awaitServiceAccount(context: AdmissionContext, target: Target, pod: Pod): Promise<void> {
  const { namespace, signal } = target;
  if (!namespace || accountOf(pod.spec) !== accountName) return;
  const key = accountKey(namespace, accountName);
  const { store, clock } = context;
  if (store.get(key)) return;
  await store.barrier(signal);
  const owner = store.get(namespaceKey(namespace));
  if (store.get(key) || !owner) return;
  const ageMs = clock.wallMs() - Date.parse(objectOf(owner).metadata.creationTimestamp ?? '');
  if (ageMs > newNamespaceMs) return;
  const done = new AbortController();
  const watch = store.watch(key, store.revision, { onEvents: () => done.abort(), onEnd: () => done.abort() });
  try {
    await delay(clock, accountWaitMs, signal ? AbortSignal.any([done.signal, signal]) : done.signal);
  } catch (error) {
    if (!done.signal.aborted) throw error;
  } finally {
    watch.cancel();
  }
}

function admitServiceAccount(context: AdmissionContext, target: Target, pod: Pod): void {
  const { name, namespace = '' } = pod.metadata;
  const { spec } = pod;
  // Validation reports missing containers.
  if (!spec || !Array.isArray(spec.containers)) return;
  spec.serviceAccountName = accountOf(spec);
  const account = spec.serviceAccountName;
  const record = context.store.get(accountKey(namespace, account));
  if (!record) {
    const { status } = forbidden(groupResource(target.resolved.kind), name, missingAccount(namespace, account));
    throw new AdmissionError(status, { type: 'account-missing', name: account });
  }
  const { automountServiceAccountToken, imagePullSecrets } = objectOf(record) as ServiceAccount;
  if (spec.automountServiceAccountToken ?? automountServiceAccountToken ?? true) addTokenVolume(spec, context.random);
  if (!spec.imagePullSecrets?.length && imagePullSecrets?.length) spec.imagePullSecrets = copyJson(imagePullSecrets);
}

function addTokenVolume(spec: PodSpec, random: Random): void {
  const mounted = ({ volumeMounts }: Container) => volumeMounts?.some((mount) => mount.mountPath === mountPath);
  const without = [...spec.containers, ...(spec.initContainers ?? [])].filter((container) => !mounted(container));
  if (without.length === 0) return;
  // Validation comes later, and each container gets a copy of the name.
  let name = spec.volumes?.find(({ name }) => name?.startsWith(volumePrefix) && isDns1123Label(name).length === 0)?.name;
  if (name === undefined) {
    name = generateName(volumePrefix, random);
    spec.volumes = [...(spec.volumes ?? []), tokenVolume(name)];
  }
  for (const container of without) {
    container.volumeMounts = [...(container.volumeMounts ?? []), { name, readOnly: true, mountPath }];
  }
}

function tokenVolume(name: string): Volume {
  return {
    name,
    projected: {
      defaultMode: 0o644,
      sources: [
        { serviceAccountToken: { expirationSeconds: podTokenSeconds, path: 'token' } },
        { configMap: { name: rootCertificateName, items: [{ key: 'ca.crt', path: 'ca.crt' }] } },
        { downwardAPI: { items: [{ path: 'namespace', fieldRef: { apiVersion: 'v1', fieldPath: 'metadata.namespace' } }] } },
      ],
    },
  };
}
