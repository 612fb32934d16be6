/** Kubeconfigs for point-in-time reads. */
import { stringify } from 'yaml';
import { type Cluster, type Kubeconfig, kubeconfigIn } from './file.ts';
import { partsOf } from './login.ts';

const pointInTimePath = /(\/kontiki\/past\/\d+)?\/*$/;

/** Points to the live cluster, even if the kubeconfig is a point-in-time one. */
export const presentOf = (kubeconfig: Kubeconfig): Kubeconfig => ({
  ...kubeconfig,
  clusters: kubeconfig.clusters.map((one) => ({ ...one, cluster: at(one.cluster, '') })),
});

/** Points to a revision of the current context's cluster. Other clusters are dropped: the revision does not apply to them. */
export function atRevision(kubeconfig: Kubeconfig, revision: number): Kubeconfig {
  const present = presentOf(kubeconfig);
  const meant = partsOf(present, {}).cluster;
  const clusters = present.clusters.filter(({ cluster }) => isSame(cluster, meant));
  const contexts = present.contexts.filter(({ context }) => clusters.some(({ name }) => name === context.cluster));
  return {
    ...present,
    clusters: clusters.map((one) => ({ ...one, cluster: at(one.cluster, `/kontiki/past/${revision}`) })),
    contexts,
    users: present.users.filter(({ name }) => contexts.some(({ context }) => context.user === name)),
  };
}

/** Like `atRevision`, for a kubeconfig's text, keeping its format. Paths in it are relative to `dir`. */
export function textAtRevision(text: string, revision: number, dir?: string): string {
  const pinned = atRevision(kubeconfigIn(text, dir), revision);
  return text.trimStart().startsWith('{') ? `${JSON.stringify(pinned, null, 2)}\n` : stringify(pinned, { lineWidth: 0 });
}

const at = (cluster: Cluster, path: string): Cluster =>
  cluster.server ? { ...cluster, server: cluster.server.replace(pointInTimePath, path) } : cluster;

/** A cluster has several addresses but one CA. */
function isSame(one: Cluster, other: Cluster): boolean {
  const cas = ['certificate-authority-data', 'certificate-authority'] as const;
  return one.server === other.server || cas.some((key) => one[key] && one[key] === other[key]);
}
