/** Git repositories from which the cluster syncs manifests (GitOps). Pure. */
import type { Problem } from './schema-check.ts';

/** Whether risky pruning waits for `kontiki manifests prune`. */
export type PruneMode = 'confirm' | 'auto';

export interface ManifestsConfig {
  undoChanges: boolean;
  directory: { prune: PruneMode };
  repositories: RepositoryConfig[];
}

export interface RepositoryConfig {
  name?: string;
  git?: string;
  /** A branch, a tag or a commit hash. */
  branch?: string;
  path: string;
  /** The Secret, as NAMESPACE/NAME. */
  secret?: string;
  prune?: PruneMode;
}

/** The configured name, or else the last segment of the URL. */
export function repositoryName({ name, git = '' }: Pick<RepositoryConfig, 'name' | 'git'>): string {
  const last = git.replace(/\/+$/, '').replace(/\.git$/, '');
  return name ?? last.slice(last.lastIndexOf(last.includes('/') ? '/' : ':') + 1);
}

/** A URL without a scheme has the form `git@host:path`. */
export const usesSsh = (url: string): boolean => !/^(?:https?|file):\/\//.test(url);

/** Rules that the schema cannot express. */
export function repositoryProblems(repositories: readonly RepositoryConfig[]): Problem[] {
  const names = repositories.map(repositoryName);
  return repositories.flatMap(({ git, path }, index): Problem[] => {
    const at = `manifests.repositories[${index}]`;
    if (git === undefined) return [{ path: `${at}.git`, text: 'is required: the URL of the repository' }];
    if (/^\w+:\/\/[^/@]*:[^/]*@/.test(git))
      return [{ path: `${at}.git`, text: 'contains a password: move it to a Secret and reference that in secret' }];
    if (path.split('/').includes('..')) return [{ path: `${at}.path`, text: 'must be a directory inside the repository' }];
    if (names.indexOf(names[index]!) === index) return [];
    return [{ path: `${at}.name`, text: `is required: another repository is also named ${names[index]}` }];
  });
}
