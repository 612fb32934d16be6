/** Buffers request bodies for retries, within a memory limit. */
import type { IncomingMessage } from 'node:http';

/** The API does not accept larger bodies. */
const bodyBytesMax = 3 * 1024 * 1024;
/** Limit for all bodies together. A body that does not fit is streamed unbuffered, and gets 503 if the upstream node fails. */
const totalBytesMax = 64 * 1024 * 1024;

export interface HeldBody {
  /** The body, or its beginning if it did not fit. */
  begun: readonly Buffer[];
  whole: boolean;
  /** Frees the memory. */
  release(): void;
}

export class BodyBuffers {
  #bytes = 0;

  /** Reads the whole body if it fits. Otherwise the rest can still be read from `message`. Rejects when the connection breaks. */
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
        if (length <= bodyBytesMax && this.#bytes <= totalBytesMax) return;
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
