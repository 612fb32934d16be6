import { kubernetesMinor } from '../lib/version.ts';
import { documentInfo } from './openapi/openapi.ts';

/** The version that this server reports. Clients compare it with their own and check that the commit is hexadecimal. */
export const versionInfo = {
  major: '1',
  minor: String(kubernetesMinor),
  emulationMajor: '1',
  emulationMinor: String(kubernetesMinor),
  minCompatibilityMajor: '1',
  minCompatibilityMinor: String(kubernetesMinor - 1),
  gitVersion: documentInfo.version,
  gitCommit: '0000000000000000000000000000000000000000',
  gitTreeState: 'clean',
  buildDate: '1970-01-01T00:00:00Z',
  goVersion: 'none',
  compiler: `node-${process.version}`,
  platform: `linux/${process.arch === 'x64' ? 'amd64' : process.arch}`,
};
