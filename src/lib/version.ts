/** Which version of Kontiki this is, and how it tells it to those who expect Kubernetes' versions. */
import manifest from '../../package.json' with { type: 'json' };

export const { version } = manifest;

/** The release of Kubernetes whose API and behaviour this is: `1.` and this number. docs/contributing/new-kind.md says how to raise it. */
export const kubernetesMinor = 37;

/** The version as servers and kubelets tell their version. Tools read its first part. */
export const kubernetesVersion = `v1.${kubernetesMinor}.0+kontiki${version}`;

/** The version of Kontiki in such a version; undefined in others'. */
export const versionIn = (told: string | undefined) => /\+kontiki(.+)$/.exec(told ?? '')?.[1];
