/** Checks the node's registries.yaml. */

import { existsSync, statSync } from 'node:fs';
import type { NodeConfig } from '../config/config.ts';
import { RegistriesFile, unmirroredHosts } from '../images/index.ts';
import { errorMessage } from '../lib/errors.ts';
import { type Finding, good, hint, problem, warning } from './finding.ts';

const about = 'registries';

/** Empty without the file. */
export function examineRegistries(agent: Pick<NodeConfig['agent'], 'registriesFile' | 'runtimeEndpoint'>): Finding[] {
  const { registriesFile: file, runtimeEndpoint } = agent;
  if (!existsSync(file)) return [];
  if (runtimeEndpoint) return [warning(about, `${file} has no effect with containerd`, "use containerd's hosts.toml instead")];
  try {
    const registries = new RegistriesFile(file).read();
    const configs = [...registries.configs.values()];
    const missing = configs
      .flatMap(({ tls }) => [tls?.caFile, tls?.certFile, tls?.keyFile])
      .find((path) => path && !existsSync(path));
    if (missing) return [problem(about, `${file} names ${missing}, which does not exist`, 'create it, or correct the path')];

    const isExposed = configs.some(({ credentials }) => credentials) && (statSync(file).mode & 0o004) !== 0;
    const ignored = registries.ignored.map((part) => warning(about, `ignored in ${file}: ${part}`, 'correct or remove it'));
    for (const host of unmirroredHosts(registries)) {
      const message = `${host} is in the configs of ${file}, so its pulls bypass the mirrors of "*"`;
      ignored.push(warning(about, message, `list its mirrors, or only itself, in mirrors.${host}.endpoint`));
    }

    if (isExposed) return [...ignored, hint(about, `every user can read the passwords in ${file}`, `chmod 600 ${file}`)];
    return ignored.length > 0 ? ignored : [good(about, `${file} is valid`)];
  } catch (error) {
    return [problem(about, `image pulls fail: ${errorMessage(error)}`, 'correct the file')];
  }
}
