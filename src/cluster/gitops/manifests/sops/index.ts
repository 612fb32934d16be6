/** Decrypts the YAML, JSON, dotenv and binary files of SOPS with age keys. The sops program is too large to bundle. */

import { isObject } from '../../../../lib/collections/json.ts';
import { decodeText } from '../../../../lib/text/text-encoding.ts';
import { ManifestError } from '../../../../machinery/errors.ts';
import type { Pacer } from '../../../../machinery/manifests/pacer.ts';
import type { Manifest } from '../../../../machinery/manifests/reading.ts';
import { mayBeEncrypted, type SopsRequest, sopsParser } from './decryption.ts';
import { operatorKind } from './tree.ts';

export { sopsSecret } from './decryption.ts';

interface SopsTools {
  /** The values of the Secret with the age keys. Each may hold several, as a file of `age-keygen` does. */
  ageKeys(): Promise<readonly string[]>;
  pacer: Pacer;
}

export class Sops {
  /** All values that were decrypted. No message may show them. */
  readonly secrets = new Set<string>();
  readonly #tools: SopsTools;

  constructor(tools: SopsTools) {
    this.#tools = tools;
  }

  /**
   * For `data`, returns the bytes that `sops decrypt` writes, or the same values where its output is irregular. `text` is parsed
   * next, so only its values count. Returns `content` itself if it is not encrypted. Throws ManifestError.
   */
  async decrypted(content: Uint8Array, file: string, use: SopsRequest['use'] = 'data'): Promise<Uint8Array> {
    const { ageKeys, pacer } = this.#tools;
    await pacer.pause();
    const { text } = decodeText(content);
    if (!mayBeEncrypted(text)) return content;

    const result = await pacer.run(sopsParser, { text, file, use, keyFiles: await ageKeys() });
    if ('problem' in result) throw new ManifestError({ file }, result.problem);
    for (const secret of result.secrets) this.secrets.add(secret);
    const { plain } = result;
    // A Buffer comes from another thread as a plain array.
    return plain ? Buffer.from(plain.buffer, plain.byteOffset, plain.length) : content;
  }
}

/** Rejects ciphertext that decryption has missed, as in a file that has lost its `sops` section. Throws ManifestError. */
export function refuseCiphertext({ object, file, line }: Manifest): void {
  if (object.kind === operatorKind) return;
  const { data } = object as { data?: unknown };
  const decoded =
    object.kind === 'Secret' && isObject(data) ? Object.values(data).map((one) => Buffer.from(`${one}`, 'base64')) : [];
  if (!/ENC\[AES256_GCM,data:[\w+/=]*,iv:[\w+/=]{44},/.test(JSON.stringify(object) + decoded.join())) return;
  throw new ManifestError(
    { file, line },
    `${object.kind} ${object.metadata.name} holds SOPS ciphertext that cannot be decrypted: encrypt the whole file with sops`,
  );
}
