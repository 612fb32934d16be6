/** The messages between a ThreadClient and the registry's thread, sent over a ThreadRpc. One type for each call or notice. */
import type {
  DeleteOptions,
  GetOptions,
  ListOptions,
  PatchType,
  WatchOptions,
  WriteOptions,
} from '../../machinery/client/client.ts';
import type { AdmissionCheck } from '../../machinery/diagnosis/findings.ts';
import type { Resource } from '../../machinery/resources/resources.ts';
import type { Status } from '../../machinery/values/status.ts';

type Sent<Options> = Omit<Options, 'signal'>;

/** `body` is JSON. `controller` names the calling controller, if any. */
export type ThreadRequest = { resource: Resource; controller?: string | undefined } & (
  | { verb: 'get'; name: string; options: Sent<GetOptions> }
  | { verb: 'create'; body: string; options: Sent<WriteOptions> & { name?: string } }
  | { verb: 'update'; body: string; options: Sent<WriteOptions> }
  | { verb: 'patch'; name: string; type: PatchType; body: string; options: Sent<WriteOptions> }
  | { verb: 'delete'; name: string; options: Sent<DeleteOptions> }
);

/** A stored object, an object as JSON, or an error. */
export type ThreadResponse =
  { value: Uint8Array; revision: number } | { object: unknown } | { failure: Status; check?: AdmissionCheck };

/** A list, which ends with its revision, or a watch. */
export type ThreadStream = { stream: number; resource: Resource } & (
  | { verb: 'list'; options: Sent<ListOptions> }
  | { verb: 'watch'; options: Sent<WatchOptions> }
);

export const streamEventTypes = ['ADDED', 'MODIFIED', 'DELETED', 'BOOKMARK'] as const;

/** Events of several streams, in order. */
export interface StreamEvents {
  /**
   * Five numbers for each event: the stream, the index of its type in `streamEventTypes`, the revision, and where its object begins and
   * ends in `bytes`.
   */
  events: number[];
  /** Stored values, each once, however many streams report it. */
  bytes: Uint8Array;
  /** Streams that end after these events. `revision` is that of a list. */
  ends: { stream: number; revision?: number | undefined; failure?: Status | undefined }[];
}
