/** Takes back what the agent has left at a CRI runtime: when the machine gets another one, or leaves the cluster. */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { readOptional } from '../../host/linux/durable-file.ts';
import { ignoring } from '../../lib/errors.ts';
import { type GrpcError, isGrpcError } from '../../protocols/grpc/grpc-error.ts';
import { CriClient } from './client.ts';
import { removePlugin } from './cni-plugin.ts';
import { CriSandboxes } from './cri-sandboxes.ts';

/** The file with the endpoint that runs this machine's pods; empty or missing: the built-in runtime does. */
export const endpointFile = (dataDir: string): string => join(dataDir, 'runtime-endpoint');

/**
 * Ends all pods there. Does nothing where the built-in runtime is used. Returns why the runtime still has some of them. AgentError
 * 'RuntimeAway'.
 */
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
