/** Cleans up the agent's state in a CRI runtime when the node switches runtimes or leaves the cluster. */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { readOptional } from '../../host/linux/durable-file.ts';
import { ignoring } from '../../lib/errors.ts';
import { type GrpcError, isGrpcError } from '../../protocols/grpc/grpc-error.ts';
import { CriClient } from './client.ts';
import { removePlugin } from './cni-plugin.ts';
import { CriSandboxes } from './cri-sandboxes.ts';

/** Stores the endpoint that runs this node's pods. Empty or missing: the built-in runtime. */
export const endpointFile = (dataDir: string): string => join(dataDir, 'runtime-endpoint');

/** Stops all pods in the CRI runtime, if one is used. Returns the errors of those that remain. AgentError 'RuntimeAway'. */
export async function leaveRuntime(dataDir: string): Promise<GrpcError[]> {
  const endpoint = await readOptional(endpointFile(dataDir));
  if (!endpoint) return [];
  const client = new CriClient(endpoint);
  const sandboxes = new CriSandboxes(client, dataDir);
  const pods = (await readdir(join(dataDir, 'pods')).catch(ignoring('ENOENT'))) ?? [];
  const problems: GrpcError[] = [];
  for (const uid of pods) {
    await sandboxes.removeAll(uid).catch((error: unknown) => {
      if (!isGrpcError(error)) throw error;
      problems.push(error);
    });
  }
  await removePlugin((await client.call('Status', { verbose: true })).info);
  return problems;
}
