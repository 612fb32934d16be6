/** Kontiki's version, and its form for clients that expect a Kubernetes version. */
import manifest from '../../package.json' with { type: 'json' };

export const { version } = manifest;

/** The Kubernetes minor version that Kontiki implements. docs/contributing/new-kind.md describes how to raise it. */
export const kubernetesMinor = 37;

/** The version as API servers and kubelets report it. Tools parse its first part. */
export const kubernetesVersion = `v1.${kubernetesMinor}.0+kontiki${version}`;

/** The Kontiki version within a `kubernetesVersion`; undefined for other distributions. */
export const versionIn = (reported: string | undefined) => /\+kontiki(.+)$/.exec(reported ?? '')?.[1];

/** A build between two releases, such as 1.0.0-20270101000000.g1a2b3c4d, came after the one in its name. */
export const isAtLeast = (one: string, release: string): boolean => one.localeCompare(release, 'en', { numeric: true }) >= 0;

export const isOlderThanThis = (other: string): boolean => !isAtLeast(other, version);
