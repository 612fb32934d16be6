import type { Finding } from '../../machinery/findings.ts';
import type { KubeObject } from '../../machinery/types.ts';

/** Works like the EventRecorder of src/machinery: never throws, never waits. */
export interface PodEvents {
  record(
    about: KubeObject,
    type: 'Normal' | 'Warning',
    reason: string,
    message: string,
    fieldPath?: string,
    finding?: Finding,
  ): void;
}
