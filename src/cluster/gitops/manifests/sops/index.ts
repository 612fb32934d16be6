/** Decrypts the YAML, JSON, dotenv and binary files of SOPS with age keys. The sops program is too large to bundle. */

import { createDecipheriv, createHash } from 'node:crypto';
import { isObject } from '../../../../lib/collections/json.ts';
import { decodeText } from '../../../../lib/text/text-encoding.ts';
import { YamlProblem } from '../../../../machinery/bodies/yaml-text.ts';
import { ManifestError } from '../../../../machinery/errors.ts';
import type { Manifest } from '../../../../machinery/manifests/reading.ts';
import { binaryOutput, dotenvOutput, jsonOutput, yamlOutput } from './output.ts';
import {
  type Collection,
  type Fidelity,
  isCollection,
  isComment,
  marker,
  operatorKind,
  parseDotenv,
  parseYaml,
  type Scalar,
  UnsupportedForm,
} from './tree.ts';

/** The Secret with the age keys. */
export const sopsSecret = { namespace: 'kube-system', name: 'sops-age' };

const encryptedValue = /^ENC\[AES256_GCM,data:(.*),iv:(.+),tag:(.+),type:(.+)\]$/;
/** SOPS starts the MAC with these bytes if it covers only the encrypted values. */
const partialMacPrefix = Buffer.from('8a3fd2ad54ce66527b1034f3d147be0b0b975b3bf44f72c6fdadec8176f27d69', 'hex');

export class Sops {
  /** All values that were decrypted. No message may show them. */
  readonly secrets = new Set<string>();
  readonly #keys: () => Promise<readonly string[]>;

  constructor(keys: () => Promise<readonly string[]>) {
    this.#keys = keys;
  }

  /**
   * For `data`, returns the bytes that `sops decrypt` writes, or the same values where its output is irregular. `text` is parsed
   * next, so only its values count. Returns `content` itself if it is not encrypted. Throws ManifestError.
   */
  async decrypted(content: Uint8Array, file: string, use: 'text' | 'data' = 'data'): Promise<Uint8Array> {
    const { text } = decodeText(content);
    try {
      return (await (use === 'data' ? this.#closestPlaintext(text, file) : this.#plaintext(text, file, 'values'))) ?? content;
    } catch (error) {
      if (error instanceof YamlProblem) throw new ManifestError({ file }, error.message);
      if (!(error instanceof UnsupportedForm)) throw error;
      const fix = use === 'data' ? 'name the plain file NAME.bin and encrypt that' : 'change that with sops edit';
      throw new ManifestError({ file }, `cannot decrypt this SOPS file, since it has ${error.message}: ${fix}`);
    }
  }

  async #closestPlaintext(text: string, file: string): Promise<Buffer | undefined> {
    try {
      return await this.#plaintext(text, file, 'bytes');
    } catch (error) {
      if (!(error instanceof UnsupportedForm)) throw error;
      return this.#plaintext(text, file, 'header');
    }
  }

  /** The syntax shows the format. The name may not: sops has options to override it. */
  async #plaintext(text: string, file: string, fidelity: Fidelity): Promise<Buffer | undefined> {
    const isExact = fidelity === 'bytes';
    const isDotenv = /^sops_mac=ENC\[/m.test(text);
    if (!isDotenv && !(text.includes(marker) && /\bsops"?\s*:/.test(text))) return undefined;

    const documents = isDotenv ? parseDotenv(text, isExact) : parseYaml(text, fidelity);
    const parts = documents.flatMap(({ encrypted }) => encrypted ?? []);
    if (!parts[0]) return undefined;

    // One MAC covers all documents that were encrypted together.
    const groups = Map.groupBy(parts, ({ metadata }) => metadata.mac);
    if (isExact && (groups.size > 1 || parts.length < documents.length))
      throw new UnsupportedForm('documents that were not encrypted together');
    for (const group of groups.values())
      await this.#decrypt(
        group.map(({ root }) => root),
        group[0]!.metadata,
        file,
        isExact,
      );

    const { root } = parts[0];
    if (isDotenv) return dotenvOutput(root);
    if (documents.length === 1 && /^\s*\{/.test(text)) return binaryOutput(root, file) ?? jsonOutput(root);
    return Buffer.from(
      documents.map((one) => (one.encrypted ? yamlOutput(one.encrypted.root, isExact) : one.text)).join('---\n'),
    );
  }

  /** Decrypts in place, and verifies the MAC. */
  async #decrypt(roots: readonly Collection[], metadata: Record<string, unknown>, file: string, isExact: boolean): Promise<void> {
    const key = await this.#dataKey(JSON.stringify(metadata).replaceAll('\\n', '\n'), file);
    const changed = (what: string) => new ManifestError({ file }, `${what}: the file was changed without sops`);
    const isPartial = String(metadata.mac_only_encrypted) === 'true';
    const mac = createHash('sha512').update(isPartial ? partialMacPrefix : '');

    const decrypt = (value: Scalar, path: readonly string[]): Scalar => {
      // A formatter may have put spaces around an encrypted comment.
      const text = value.type === 'comment' ? value.bytes.toString().trim() : value.bytes.toString();
      if (!text.startsWith(marker)) {
        if (!isPartial && value.type !== 'comment') mac.update(value.bytes);
        return value;
      }

      const plain = opened(text, key, `${path.join(':')}:`);
      if (value.type === 'comment' || text.endsWith('type:comment]')) {
        if (!plain && isExact) throw new UnsupportedForm('a comment that has moved since it was encrypted');
        return { type: 'comment', bytes: plain?.bytes ?? Buffer.alloc(0) };
      }
      if (!plain) throw changed(`cannot decrypt ${path.join('.')}`);
      mac.update(plain.bytes);
      this.secrets.add(plain.bytes.toString());
      return plain;
    };

    const visit = (collection: Collection, parent: readonly string[]): void => {
      for (const entry of collection.entries) {
        const path = entry.key === undefined ? parent : [...parent, entry.key];
        if (isCollection(entry.value)) visit(entry.value, path);
        else entry.value = decrypt(entry.value, path);
      }
      // sops stores the comments of a list as items, so the parser could not leave them out. The header stays.
      if (!isExact)
        collection.entries = collection.entries.filter(
          (entry) => !isComment(entry) || (parent.length === 0 && entry.key === undefined),
        );
    };
    for (const root of roots) visit(root, []);

    const expected = opened(String(metadata.mac), key, String(metadata.lastmodified));
    if (!expected) throw changed('cannot decrypt the MAC');
    if (expected.bytes.toString() !== mac.digest('hex').toUpperCase()) throw changed('MAC mismatch');
  }

  async #dataKey(stanzas: string, file: string): Promise<Uint8Array> {
    const refuse = (why: string) => new ManifestError({ file }, `cannot decrypt this SOPS file: ${why}`);
    const armored = stanzas.match(/-----BEGIN AGE ENCRYPTED FILE-----[^-]*-----END AGE ENCRYPTED FILE-----/g) ?? [];
    if (armored.length === 0) throw refuse('only age keys are supported');
    const { Decrypter, armor } = await import('age-encryption');
    const keys = await this.#keys();
    for (const [identity, stanza] of keys.flatMap((one) => armored.map((text) => [one, text] as const))) {
      try {
        const decrypter = new Decrypter();
        decrypter.addIdentity(identity);
        const key = await decrypter.decrypt(armor.decode(stanza));
        // A share of a key that is split among key groups is longer.
        if (key.length === 32) return key;
      } catch {
        // This stanza is for another recipient.
      }
    }
    const { namespace, name } = sopsSecret;
    if (keys.length > 0) throw refuse(`no age key in the Secret ${namespace}/${name} fits it`);
    throw refuse(`run kubectl create secret generic ${name} -n ${namespace} --from-file=age.agekey=KEY_FILE`);
  }
}

/** Undefined if the key or the context is wrong. */
function opened(text: string, key: Uint8Array, context: string): Scalar | undefined {
  const [, data = '', iv = '', tag = '', type = ''] = encryptedValue.exec(text) ?? [];
  try {
    const cipher = createDecipheriv('aes-256-gcm', key, Buffer.from(iv, 'base64'), { authTagLength: 16 });
    cipher.setAAD(Buffer.from(context)).setAuthTag(Buffer.from(tag, 'base64'));
    return { type, bytes: Buffer.concat([cipher.update(data, 'base64'), cipher.final()]) };
  } catch {
    // OpenSSL gives no details.
    return undefined;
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

/** Removes decrypted values from the message of another program, also line by line, in base64 and as Go prints bytes. */
export function redacted(message: string, secrets: Iterable<string>): string {
  const forms = [...secrets].flatMap((text) => [text, Buffer.from(text).toString('base64'), ...text.split('\n')]);
  if (forms.length === 0) return message;
  const long = forms.map((text) => text.trim()).filter((text) => text.length > 3);
  const escaped = long.flatMap((text) => [text, JSON.stringify(text).slice(1, -1)]).sort((a, b) => b.length - a.length);
  return escaped.reduce((text, form) => text.replaceAll(form, '***'), message).replace(/\[\d+(?: \d+){3,}\]/g, '***');
}
