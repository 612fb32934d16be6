/** What people are told when the cluster needs them. */
import type { AlertBook } from '../../rpc/messages/alerts.ts';

export const emptyBook: AlertBook = { alerts: [], receivers: [], by: '' };
