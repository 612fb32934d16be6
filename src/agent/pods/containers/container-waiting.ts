/** Thrown when a container cannot start now. Reason and message become its waiting state. */
export class ContainerWaiting extends Error {
  readonly reason: string;
  /** When to retry (wall time). An event may end the wait earlier. */
  readonly retryAtMs: number;

  constructor(reason: string, message: string, retryAtMs: number) {
    super(message);
    this.name = 'ContainerWaiting';
    this.reason = reason;
    this.retryAtMs = retryAtMs;
  }
}
