/** The settings of a node that was installed without a configuration file. Use these instead of copying their values. */
import { pathsOf } from '../../src/config/config.ts';
import { parseConfig } from '../../src/config/linux/load.ts';
import { agentOptions } from '../../src/daemon/agent/agent-options.ts';
import { linuxHost } from '../../src/host/linux/index.ts';

/** The data directory differs, since the state of a node that is installed on this host must not be read. */
export const installedConfig = () => parseConfig('dataDir: /nonexistent', 'defaults');

export function installedAgentOptions() {
  const config = installedConfig();
  return agentOptions(config, pathsOf(config.dataDir), linuxHost());
}
