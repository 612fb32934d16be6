/** Decrypts one SOPS file with given age keys. Pure. */

import { createDecipheriv, createHash } from 'node:crypto';
import { secretsIn } from '../../../../backup/encryption.ts';
import { sizeText } from '../../../../lib/text/size-text.ts';
import { isQuickYaml } from '../../../../machinery/bodies/yaml-aside.ts';
import { YamlProblem } from '../../../../machinery/bodies/yaml-text.ts';
import { ManifestError } from '../../../../machinery/errors.ts';
import type { Parser } from '../../../../machinery/manifests/pacer.ts';
import { listed } from '../../../../machinery/values/words.ts';
import { binaryOutput, dotenvOutput, jsonOutput, yamlOutput } from './output.ts';
import {
  type Collection,
  type Fidelity,
  isCollection,
  isComment,
  type Metadata,
  marker,
  parseDotenv,
  parseYaml,
  type Scalar,
  UnsupportedForm,
} from './tree.ts';

/** The Secret with the age keys. */
export const sopsSecret = { namespace: 'kube-system', name: 'sops-age' };

const encryptedValue = /^ENC\[AES256_GCM,data:([^,]*),iv:([^,]+),tag:([^,]+),type:(.+)\]$/;
/** SOPS starts the MAC with these bytes if it covers only the encrypted values. */
const partialMacPrefix = Buffer.from('8a3fd2ad54ce66527b1034f3d147be0b0b975b3bf44f72c6fdadec8176f27d69', 'hex');

/** Each is tried with each key. A file with more is refused. */
const recipientsMax = 200;
/** The cipher reads a value's whole path. A file with a longer one is refused. */
const pathLengthMax = 8_192;
/** Indentation can make the plaintext of a deep file much larger than the file. Larger plaintext is refused. */
const plainBytesMax = 32 << 20;
/** Trying a classic key on a recipient takes about a millisecond, and a post-quantum key many times as long. */
const quickKeysMax = 3;
const areQuick = (keys: readonly string[]) => keys.length <= quickKeysMax && !keys.some((key) => key.includes('-PQ-'));
/** A message shows the start of a public key, since a post-quantum one has 2,000 characters. */
const recipientStart = /^(?:age1|ssh-)[\w +/-]{0,58}/;

export interface SopsRequest {
  text: string;
  file: string;
  use: 'text' | 'data';
  keyFiles: readonly string[];
}

/** Without `plain`, the file is not encrypted. */
type SopsResult = { plain?: Uint8Array; secrets: Set<string> } | { problem: string };

const isDotenv = (text: string) => /^sops_mac=ENC\[/m.test(text);
export const mayBeEncrypted = (text: string): boolean => isDotenv(text) || (text.includes(marker) && /\bsops"?\s*:/.test(text));

export const sopsParser: Parser<SopsRequest, Promise<SopsResult>> = {
  name: 'sops',
  isQuick: ({ text, keyFiles }) => isQuickYaml(text) && areQuick(keyFiles.flatMap(secretsIn)),
  async parse({ text, file, use, keyFiles }) {
    const decryption = new Decryption(keyFiles);
    try {
      const plain = await (use === 'data' ? decryption.closestPlaintext(text, file) : decryption.plaintext(text, file, 'values'));
      if (plain && plain.length > plainBytesMax)
        throw new UnsupportedForm(`more than ${sizeText(plainBytesMax, 'amount')} of plaintext`);
      return { plain, secrets: decryption.secrets };
    } catch (error) {
      if (error instanceof YamlProblem) return { problem: error.message };
      if (error instanceof ManifestError) return { problem: error.why };
      if (!(error instanceof UnsupportedForm)) throw error;
      const fix = use === 'data' ? 'name the plain file NAME.bin and encrypt that' : 'change that with sops edit';
      return { problem: `cannot decrypt this SOPS file, since it has ${error.message}: ${fix}` };
    }
  },
};

class Decryption {
  readonly secrets = new Set<string>();
  readonly #keyFiles: readonly string[];

  constructor(keyFiles: readonly string[]) {
    this.#keyFiles = keyFiles;
  }

  async closestPlaintext(text: string, file: string): Promise<Buffer | undefined> {
    try {
      return await this.plaintext(text, file, 'bytes');
    } catch (error) {
      if (!(error instanceof UnsupportedForm)) throw error;
      return this.plaintext(text, file, 'header');
    }
  }

  /** The syntax shows the format. The name may not: sops has options to override it. */
  async plaintext(text: string, file: string, fidelity: Fidelity): Promise<Buffer | undefined> {
    const isExact = fidelity === 'bytes';
    const documents = isDotenv(text) ? parseDotenv(text, isExact) : parseYaml(text, fidelity);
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
    if (isDotenv(text)) return dotenvOutput(root);
    if (documents.length === 1 && /^\s*\{/.test(text)) return binaryOutput(root, file) ?? jsonOutput(root);
    return Buffer.from(
      documents.map((one) => (one.encrypted ? yamlOutput(one.encrypted.root, isExact) : one.text)).join('---\n'),
    );
  }

  /** Decrypts in place, and verifies the MAC. */
  async #decrypt(roots: readonly Collection[], metadata: Metadata, file: string, isExact: boolean): Promise<void> {
    const key = await this.#dataKey(metadata.values, file);
    const changed = (what: string) => new ManifestError({ file }, `${what}: the file was changed without sops`);
    const isPartial = metadata.macOnlyEncrypted === 'true';
    const mac = createHash('sha512').update(isPartial ? partialMacPrefix : '');

    const decrypt = (value: Scalar, path: string): Scalar => {
      // A formatter may have put spaces around an encrypted comment.
      const text = value.type === 'comment' ? value.bytes.toString().trim() : value.bytes.toString();
      if (!text.startsWith(marker)) {
        if (!isPartial && value.type !== 'comment') mac.update(value.bytes);
        return value;
      }

      const plain = opened(text, key, path || ':');
      if (value.type === 'comment' || text.endsWith('type:comment]')) {
        if (!plain && isExact) throw new UnsupportedForm('a comment that has moved since it was encrypted');
        return { type: 'comment', bytes: plain?.bytes ?? Buffer.alloc(0) };
      }
      if (!plain) throw changed(`cannot decrypt ${path.slice(0, -1).replaceAll(':', '.')}`);
      mac.update(plain.bytes);
      this.secrets.add(plain.bytes.toString());
      return plain;
    };

    /** A path has a colon after each key. */
    const visit = (collection: Collection, parent: string): void => {
      for (const entry of collection.entries) {
        const path = entry.key === undefined ? parent : `${parent}${entry.key}:`;
        if (path.length > pathLengthMax) throw new UnsupportedForm(`nested keys of more than ${pathLengthMax} characters`);
        if (isCollection(entry.value)) visit(entry.value, path);
        else entry.value = decrypt(entry.value, path);
      }
      // sops stores the comments of a list as items, so the parser could not leave them out. The header stays.
      if (!isExact)
        collection.entries = collection.entries.filter(
          (entry) => !isComment(entry) || (parent.length === 0 && entry.key === undefined),
        );
    };
    for (const root of roots) visit(root, '');

    const expected = opened(metadata.mac, key, metadata.lastModified);
    if (!expected) throw changed('cannot decrypt the MAC');
    if (expected.bytes.toString() !== mac.digest('hex').toUpperCase()) throw changed('MAC mismatch');
  }

  async #dataKey(values: readonly string[], file: string): Promise<Uint8Array> {
    const refuse = (why: string) => new ManifestError({ file }, `cannot decrypt this SOPS file: ${why}`);
    const armored = values.join().match(/-----BEGIN AGE ENCRYPTED FILE-----[^-]*-----END AGE ENCRYPTED FILE-----/g) ?? [];
    if (armored.length === 0) throw refuse('only age keys are supported');
    if (armored.length > recipientsMax)
      throw refuse(`it has more than ${recipientsMax} recipients; remove some with sops rotate`);
    const { namespace, name } = sopsSecret;
    if (this.#keyFiles.length === 0)
      throw refuse(`run kubectl create secret generic ${name} -n ${namespace} --from-file=age.agekey=KEY_FILE`);

    const { Decrypter, armor } = await import('age-encryption');
    const decrypter = new Decrypter();
    const keys = this.#keyFiles.flatMap(secretsIn);
    let damaged = 0;
    for (const key of keys) {
      try {
        decrypter.addIdentity(key);
      } catch {
        // The library's message would quote the key.
        damaged++;
      }
    }

    let hasShare = false;
    for (const stanza of armored) {
      try {
        const key = await decrypter.decrypt(armor.decode(stanza));
        if (key.length === 32) return key;
        // A share of a key that is split among key groups is longer.
        hasShare = true;
      } catch {
        // This stanza is for another recipient.
      }
    }
    if (hasShare) throw refuse('several key groups are not supported');

    const secret = `the Secret ${namespace}/${name}`;
    const unsupported = 'SSH keys, keys of plugins and keys with a passphrase are not supported';
    if (keys.length === 0) throw refuse(`${secret} has no complete key of age-keygen; ${unsupported}`);
    const recipients = values.flatMap((value) => recipientStart.exec(value) ?? []);
    const notes = [
      `no age key in ${secret} fits it`,
      ...(damaged > 0 ? ['a key there has a wrong checksum'] : []),
      ...(recipients.length > 0 ? [`it is encrypted for ${listed(recipients)}`] : []),
      ...(recipients.some((one) => /^(?:ssh-|age1(?!pq1)[a-z]+1)/.test(one)) ? [unsupported] : []),
    ];
    throw refuse(notes.join('; '));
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
