/** Ports on 127.0.0.1 without a TCP or UDP listener, each returned only once. */
export declare function freePorts(count: number): Promise<number[]>;
