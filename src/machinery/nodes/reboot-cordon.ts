/** Tells the cordon of a rolling reboot from that of the node's owner. */
export const cordonAnnotation = 'kontiki.io/cordoned-for-reboot';
