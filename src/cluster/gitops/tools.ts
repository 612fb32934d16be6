/** Connects the reading of manifests to kustomize and to the Secret with the age keys. */

import { errorCode, errorMessage } from '../../lib/errors.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import { pacerOf } from '../../machinery/manifests/pacer.ts';
import { secrets } from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import type { Sandbox } from './linux/sandbox.ts';
import { sopsSecret } from './manifests/sops/index.ts';
import type { Tools } from './manifests/source-tree.ts';

/** A build that takes longer fails, and is retried. */
const buildMsMax = 120_000;
const root = '/source/';
/** kustomize ends every error of Helm with its temporary directories, and with a wrong guess. */
const helmSuffix = / with env=\[[^\]]*\] \(is 'helm' installed\?\)/g;

export interface Programs {
  sandbox: Sandbox;
  kustomizeCommand(directory: string, usesHelm: boolean): string[];
}

export const toolsOf = (
  { sandbox, kustomizeCommand }: Programs,
  client: Pick<Client, 'get'>,
  clock: Clock,
  signal: AbortSignal,
): Tools => ({
  pacer: pacerOf(clock, signal),
  async kustomize({ directory, files, usesHelm }) {
    const job = {
      commands: [kustomizeCommand(root + directory, usesHelm)],
      helpers: usesHelm ? ['helm'] : [],
      files: new Map([...files].map(([path, content]) => [root + path, content])),
      hasNetwork: usesHelm,
      timeoutMs: buildMsMax,
    };
    try {
      return await sandbox(job, signal);
    } catch (error) {
      if (errorCode(error) !== 'ProgramFailed') throw error;
      const lines = errorMessage(error).replaceAll(root, '').replace(helmSuffix, '').split('\n');
      // Its deprecation warnings are comments.
      return { failure: lines.filter((line) => !line.startsWith('#')).join(' ') };
    }
  },
  async ageKeys() {
    const secret = await ifFound(client.get(secrets, sopsSecret.name, { namespace: sopsSecret.namespace, signal }));
    return Object.values(secret?.data ?? {}).map((value) => Buffer.from(value, 'base64').toString());
  },
});
