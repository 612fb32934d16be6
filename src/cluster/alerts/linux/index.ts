import { readFile, stat } from 'node:fs/promises';
import { errorMessage } from '../../../lib/errors.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { fileText } from '../../../lib/text/text-encoding.ts';
import type { ReceiverIo } from '../receivers.ts';
import { postMessage } from './post.ts';

const readableByAll = 0o004;

/** Read each time, so that a new secret needs no restart. */
async function readSecret(file: string): Promise<string> {
  try {
    if ((await stat(file)).mode & readableByAll) {
      throw new NodeError('AlertNotSent', `the secret in ${file} is world-readable: chmod 600 ${file}`);
    }
    return fileText(file, await readFile(file)).trim();
  } catch (error) {
    if (error instanceof NodeError) throw error;
    throw new NodeError('AlertNotSent', `failed to read a secret: ${errorMessage(error)}`);
  }
}

export const receiverIo: ReceiverIo = { post: postMessage, readSecret };
