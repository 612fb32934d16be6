/** Kontiki's version, and its form for clients that expect a Kubernetes version. */
import manifest from '../../package.json' with { type: 'json' };

export const { version } = manifest;

/** The Kubernetes minor version that Kontiki implements. docs/contributing/new-kind.md describes how to raise it. */
export const kubernetesMinor = 37;

/** The version as API servers and kubelets report it. Tools parse its first part. */
export const kubernetesVersion = `v1.${kubernetesMinor}.0+kontiki${version}`;

/** The Kontiki version within a `kubernetesVersion`; undefined for other distributions. */
export const versionIn = (reported: string | undefined) => /\+kontiki(.+)$/.exec(reported ?? '')?.[1];

/** A development build, such as 9.9.0-20270101000000.g1a2b3c4d, leads to the release in its name. */
const releaseOf = (one: string) => one.replace(/-.*/, '');

const compareNumerically = (a: string, b: string) => a.localeCompare(b, 'en', { numeric: true });

/** Oldest first. Development builds sort by time, before their release. */
export function compareVersions(a: string, b: string): number {
  const rank = (one: string) => (one === releaseOf(one) ? 1 : 0);
  return compareNumerically(releaseOf(a), releaseOf(b)) || rank(a) - rank(b) || compareNumerically(a, b);
}

/** Whether `one` has the features of `release`. Its development builds have them. */
export const isAtLeast = (one: string, release: string): boolean => compareNumerically(releaseOf(one), releaseOf(release)) >= 0;

export const isOlderThanThis = (other: string): boolean => compareVersions(other, version) < 0;
