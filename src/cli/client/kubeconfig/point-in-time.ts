/** Kubeconfigs that lead to the cluster as it was. */
import { stringify } from 'yaml';
import { type Cluster, type Kubeconfig, kubeconfigIn } from './file.ts';
import { partsOf } from './login.ts';

const pointInTimePath = /(\/kontiki\/past\/\d+)?\/*$/;

/** Leads to the cluster as it is now, also when the kubeconfig is one of the past. */
export const presentOf = (kubeconfig: Kubeconfig): Kubeconfig => ({
  ...kubeconfig,
  clusters: kubeconfig.clusters.map((one) => ({ ...one, cluster: at(one.cluster, '') })),
});

/** Leads to a revision of the cluster of its current context. Other clusters are left out: the revision means nothing there. */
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

/** The same for the text of a kubeconfig, in the form that it has. Paths in it are relative to `folder`. */
export function pastText(text: string, revision: number, folder?: string): string {
  const past = atRevision(kubeconfigIn(text, folder), revision);
  return text.trimStart().startsWith('{') ? `${JSON.stringify(past, null, 2)}\n` : stringify(past, { lineWidth: 0 });
}

const at = (cluster: Cluster, path: string): Cluster =>
  cluster.server ? { ...cluster, server: cluster.server.replace(pointInTimePath, path) } : cluster;

/** A cluster has several addresses, and one authority. */
function isSame(one: Cluster, other: Cluster): boolean {
  const authorities = ['certificate-authority-data', 'certificate-authority'] as const;
  return one.server === other.server || authorities.some((key) => one[key] && one[key] === other[key]);
}
