/** Reads S3 credentials from a file or the environment, as other S3 clients do. */

import { readFile, stat } from 'node:fs/promises';
import { errorMessage } from '../../lib/errors.ts';
import { fileText } from '../../lib/text/text-encoding.ts';
import { type S3Settings, TargetError, type TargetSettings } from '../target.ts';

export interface S3Credentials {
  accessKeyId: string;
  secretAccessKey: string;
  sessionToken?: string;
}

const readableByAll = 0o004;

/**
 * Moves the keys from the task to the environment, where readCredentials finds them. The task is passed as an argument, which
 * every user of the host can read; only the process's user can read its environment.
 */
export function withoutKeys<Task extends { place: TargetSettings }>(task: Task): { task: Task; env: Record<string, string> } {
  const { accessKeyId, secretAccessKey, credentialsFile: _, ...s3 } = task.place.s3;
  if (accessKeyId === undefined || secretAccessKey === undefined) return { task, env: {} };
  // A session token in the daemon's environment belongs to another key.
  const env = { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey, AWS_SESSION_TOKEN: '' };
  return { task: { ...task, place: { ...task.place, s3 } }, env };
}

/** The settings take precedence over the environment. The error lists where they can be set. */
export async function readCredentials(
  { accessKeyId: id, secretAccessKey: secret, credentialsFile }: Partial<S3Settings>,
  env: NodeJS.ProcessEnv = process.env,
): Promise<S3Credentials> {
  if (id !== undefined && secret !== undefined) return { accessKeyId: id, secretAccessKey: secret };
  const file = credentialsFile ?? (env.AWS_ACCESS_KEY_ID ? undefined : env.AWS_SHARED_CREDENTIALS_FILE);
  const given = file === undefined ? env : await valuesOf(file, env.AWS_PROFILE ?? 'default');
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey, AWS_SESSION_TOKEN: sessionToken } = given;
  if (accessKeyId && secretAccessKey) return { accessKeyId, secretAccessKey, ...(sessionToken ? { sessionToken } : {}) };
  const fix =
    'set backup.s3.accessKeyId and secretAccessKey, point backup.s3.credentialsFile to a file with aws_access_key_id and aws_secret_access_key';
  const where = file === undefined ? 'no credentials for the S3 server' : `${file} lacks credentials for the S3 server`;
  throw new TargetError(
    file === undefined ? 'NoCredentials' : 'Credentials',
    `${where}: ${fix}, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`,
  );
}

/** Lines like `aws_access_key_id = …`, of one profile where the file has several. */
async function valuesOf(file: string, profile: string): Promise<Record<string, string>> {
  let text: string;
  try {
    const { mode } = await stat(file);
    if (mode & readableByAll) {
      throw new TargetError('Credentials', `the credentials file ${file} is world-readable: run chmod 600 ${file}`);
    }
    text = fileText(file, await readFile(file));
  } catch (error) {
    if (error instanceof TargetError) throw error;
    throw new TargetError('Credentials', `failed to read the credentials: ${errorMessage(error)}`, {}, error);
  }
  const found: Record<string, string> = {};
  let section = profile;
  for (const line of text.split('\n')) {
    const heading = /^\s*\[\s*(.*?)\s*\]/.exec(line);
    if (heading) section = heading[1] ?? '';
    const [, name, value] = /^\s*([A-Za-z_]+)\s*=\s*(.*?)\s*$/.exec(line) ?? [];
    if (name && section === profile) found[name.toUpperCase()] = value ?? '';
  }
  return found;
}
