/** Finds the Git repositories that relied on trusting the first SSH host key. */
import * as r from '../../machinery/resources/resources.ts';
import { type RepositoryConfig, repositoryName, usesSsh } from '../../machinery/settings/repositories.ts';
import type { Finder } from './survey.ts';

export const lackingHostKeys: Finder = async (survey) => {
  const [settings] = await survey.list(r.clusterSettings);
  const { repositories = [] } = (settings?.spec?.manifests ?? {}) as { repositories?: RepositoryConfig[] };
  const overSsh = repositories.filter(({ git = '' }) => usesSsh(git));
  if (overSsh.length === 0) return [];

  const withKeys = (await survey.list(r.secrets)).filter(({ data }) => data?.known_hosts !== undefined);
  const names = withKeys.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);
  return overSsh.filter(({ secret = '' }) => !names.includes(secret)).map((one) => `repository ${repositoryName(one)}`);
};
