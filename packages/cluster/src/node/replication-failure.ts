import { EngramError } from '@engram/kernel';

/** Why replication has stopped on a node. */
export interface ReplicationFailure {
  readonly reason: string;
  /** False if the node would fail again with the same configuration. */
  readonly needsRestart: boolean;
}

/** As Node.js and lmdb word them. An error that has passed through a core has only its message left. */
const diskError =
  /\b(EIO|EROFS|ENOSPC|EDQUOT|ESTALE|ENXIO|ENODEV|EACCES|EPERM|ENOENT|EMFILE|ENFILE)\b|Input\/output error|Read-only file system/;
const causesMax = 8;

export function replicationFailureOf(error: unknown): ReplicationFailure {
  const { message } = error as Error;
  if (error instanceof EngramError && error.code === 'invalid_config')
    return { reason: `this node takes no writes: ${message}`, needsRestart: false };
  const ofDisk = messagesOf(error).findLast((each) => diskError.test(each));
  const reason =
    ofDisk === undefined
      ? `replication stopped because of a bug, so this node takes no writes; restart it (${message})`
      : `the disk failed, so this node takes no writes; restart it once the disk is healthy (${ofDisk})`;
  return { reason, needsRestart: true };
}

function messagesOf(error: unknown): readonly string[] {
  const messages: string[] = [];
  for (let each = error; each && messages.length < causesMax; each = (each as Error).cause)
    messages.push(String((each as Error).message));
  return messages;
}
