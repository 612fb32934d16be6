/**
 * How long a pod's stream waits for a node that has become unreachable. Then it ends with an error. That covers an outage of 30 s and
 * the reconnection after it. kubectl waits no longer either: it gives up on a WebSocket after 61 s of silence.
 */
export const outageMsMax = 60_000;
