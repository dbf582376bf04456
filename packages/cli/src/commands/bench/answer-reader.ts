const HEADERS_END = Buffer.from('\r\n\r\n');
const lengthHeader = /\r\ncontent-length: *(\d+)/i;

/**
 * Splits the bytes of one HTTP/1.1 connection into answers. It reads only the status and the Content-Length, because
 * the server and the load share a machine, and the load must leave the processor to the server.
 */
export class AnswerReader {
  readonly #onAnswer: (status: number, body: Buffer, head: string) => void;
  #pending: Buffer | undefined;

  constructor(onAnswer: (status: number, body: Buffer, head: string) => void) {
    this.#onAnswer = onAnswer;
  }

  /**
   * `chunk` and the bodies passed to the callback may be overwritten after the call.
   *
   * @throws Error for an answer without Content-Length
   */
  push(chunk: Buffer): void {
    const bytes = this.#pending ? Buffer.concat([this.#pending, chunk]) : chunk;
    let start = 0;
    for (;;) {
      const headersEnd = bytes.indexOf(HEADERS_END, start);
      if (headersEnd === -1) break;
      const head = bytes.toString('latin1', start, headersEnd);
      const status = Number(head.slice(9, 12));
      const length = status === 204 ? '0' : lengthHeader.exec(head)?.[1];
      if (length === undefined) throw new Error(`an answer without Content-Length: ${head.slice(0, 200)}`);
      const bodyStart = headersEnd + HEADERS_END.length;
      const end = bodyStart + Number(length);
      if (end > bytes.length) break;
      this.#onAnswer(status, bytes.subarray(bodyStart, end), head);
      start = end;
    }
    this.#pending = start < bytes.length ? Buffer.from(bytes.subarray(start)) : undefined;
  }
}
