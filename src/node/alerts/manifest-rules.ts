/** Alerts about GitOps sources. Pure. */
import type { ManifestStatus } from '../manifests/report.ts';
import type { Trouble } from './alert.ts';

/** Whoever has just saved a file or pushed a commit looks for himself. */
const manifestsMs = 10 * 60_000;

export function failingManifests(all: readonly ManifestStatus[]): Trouble[] {
  return all.flatMap(({ name, kind, problems, trouble, pause }) => {
    const isHidden = pause !== undefined && pause !== 'skip';
    const why = problems[0] ?? trouble ?? (isHidden ? 'its file cannot be read, or is missing' : undefined);
    if (why === undefined) return [];
    return [
      {
        id: `manifests/${kind}/${name}`,
        name: 'ManifestsNotApplied',
        about: `manifests of ${name}`,
        cause: `the manifests of ${name} are not applied: ${why}`,
        cure: 'kontiki status names all that is wrong; correct it there',
        afterMs: manifestsMs,
      },
    ];
  });
}
