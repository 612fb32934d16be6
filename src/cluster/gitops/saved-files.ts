/**
 * The manifests directories of the control-plane nodes, in the replicated state, so that a file stays in effect while its node is
 * down. Values are encrypted, since files may contain Secrets.
 */
import { hash } from 'node:crypto';
import { promisify } from 'node:util';
import { gunzipSync, gzip } from 'node:zlib';
import { manifestsPrefix } from '../../records/cluster-records.ts';
import { json, RecordSet } from '../../records/record.ts';
import type { Pause } from '../../rpc/messages/gitops.ts';
import type { Operation, StoreReader, StoreRecord } from '../../store/types.ts';

export const filesPrefix = `${manifestsPrefix}files/`;
export const directoriesPrefix = `${manifestsPrefix}directories/`;

export interface SavedFile {
  nodeName: string;
  /** Its path in the directory, such as `apps/web.yaml`. */
  name: string;
  hash: string;
  /** By its node's clock. */
  mtimeMs: number;
  /** Its parent directories, which distinguish a removed file from an unmounted disk. */
  folders: readonly string[];
  pause?: Pause;
  /** The file now belongs to a kustomization or chart, and is not a source. Its record stays, paused. */
  isAbsorbed?: true;
  /** Compressed, in base64. */
  content: string;
}

export const hashOf = (source: Uint8Array | string): string => hash('sha256', source).slice(0, 32);
export const packed = async (source: Uint8Array): Promise<string> => (await promisify(gzip)(source)).toString('base64');

/** Bounds memory use; a file that claims to be larger is rejected. */
const sourceBytesMax = 32 << 20;
export const sourceOf = ({ content }: Pick<SavedFile, 'content'>): Buffer =>
  gunzipSync(Buffer.from(content, 'base64'), { maxOutputLength: sourceBytesMax });

/** The files are read every few seconds, so each record is decoded once. */
const decoded = new WeakMap<StoreRecord, SavedFile>();
const codec = json<SavedFile>();

function decode(record: StoreRecord): SavedFile {
  return decoded.getOrInsertComputed(record, () => codec.decode(record));
}

const filesOn = (nodeName?: string) => new RecordSet(nodeName ? `${filesPrefix}${nodeName}/` : filesPrefix, { ...codec, decode });

/** The files of all nodes, or of one. */
export const savedFiles = (store: StoreReader, nodeName?: string): SavedFile[] => filesOn(nodeName).list(store);
export const saving = (file: SavedFile): Operation => filesOn(file.nodeName).at(file.name).put(file);
export const forgetting = (file: SavedFile): Operation => filesOn(file.nodeName).at(file.name).delete();

/** The directory's state beyond its files. The record is missing while there is nothing to report. */
export interface SavedDirectory {
  nodeName: string;
  /** Whether the node has seen changes that it has not saved yet. */
  isChanging: boolean;
  /** Why the directory may have manifests that were not read. */
  problems: string[];
  /** Its file system does not respond. */
  isHung?: true;
  /** Removed files that seem to have been renamed to an ignored name. */
  renamed: string[];
}

const directories = new RecordSet<SavedDirectory>(directoriesPrefix);

export const savedDirectories = (store: StoreReader): SavedDirectory[] => directories.list(store);

export function savingDirectory(directory: SavedDirectory): Operation {
  const { nodeName, isChanging, problems, renamed } = directory;
  const record = directories.at(nodeName);
  return isChanging || problems.length + renamed.length > 0 ? record.put(directory) : record.delete();
}
