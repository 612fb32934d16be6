/** Buffers request bodies until the request is over, so that they can be sent again, within a memory limit. */
import type { IncomingMessage } from 'node:http';

/** The most bytes of one body; the API does not accept larger ones. */
const bodyBytesMax = 3 * 1024 * 1024;
/** The most bytes of all bodies together. What does not fit is passed on without a copy, and gets 503 if the machine is lost meanwhile. */
const roomBytesMax = 64 * 1024 * 1024;

export interface HeldBody {
  /** The body, or its beginning if it did not fit. */
  begun: readonly Buffer[];
  whole: boolean;
  /** Frees the memory. */
  release(): void;
}

export class BodyRoom {
  #bytes = 0;

  /**
   * Reads the body to its end, if there is room for it. Otherwise the rest can still be read from `message`. Rejects when the connection
   * breaks.
   */
  take(message: IncomingMessage): Promise<HeldBody> {
    const begun: Buffer[] = [];
    let length = 0;
    const release = () => {
      this.#bytes -= length;
      length = 0;
    };
    return new Promise((resolve, reject) => {
      const settle = (done: () => void) => {
        message.off('data', onData);
        message.off('end', onEnd);
        message.off('error', onError);
        message.off('close', onClose);
        done();
      };
      const onData = (chunk: Buffer) => {
        begun.push(chunk);
        length += chunk.length;
        this.#bytes += chunk.length;
        if (length <= bodyBytesMax && this.#bytes <= roomBytesMax) return;
        message.pause();
        settle(() => resolve({ begun, whole: false, release }));
      };
      const onEnd = () => settle(() => resolve({ begun, whole: true, release }));
      const broken = (error: Error) => {
        release();
        reject(error);
      };
      const onError = (error: Error) => settle(() => broken(error));
      const onClose = () => onError(new Error('the connection was lost'));
      if (message.readableEnded) return onEnd();
      message.on('data', onData);
      message.once('end', onEnd);
      message.once('error', onError);
      message.once('close', onClose);
    });
  }
}
