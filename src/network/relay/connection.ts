// Relays one TCP connection. Each direction ends on its own, and reads nothing while its receiver
// is slow, so a connection holds at most a pipe for each and no memory of this process.
import { Errno, errno, libc, ptr } from "../../platform/ffi.ts";
import {
  EPOLLERR,
  EPOLLET,
  EPOLLHUP,
  EPOLLIN,
  EPOLLOUT,
  type Epoll,
  type Watcher,
} from "../../platform/linux/epoll.ts";
import type { Balancer } from "./balancer.ts";
import { clientRecordPath, removeClientRecord, writeClientRecord } from "./client-records.ts";
import { PIPE_SIZE, type Pipe, type PipePool } from "./pipes.ts";
import {
  backendSocket,
  connectTo,
  ipTextOf,
  isAtUrgentByte,
  localNameOf,
  portIn,
  resetOnClose,
  setOption,
  type Target,
} from "./sockets.ts";

/** SPLICE_F_MOVE and SPLICE_F_NONBLOCK. */
const SPLICE_FLAGS = 1 | 2;
const MSG_OOB = 0x1;
const MSG_PEEK = 0x2;
const MSG_TRUNC = 0x20;
const MSG_NOSIGNAL = 0x4000;
const SHUT_WR = 1;
/** Milliseconds after which the next backend is tried. */
const CONNECT_TIMEOUT = 5000;
/** The backends that a connection tries before it is reset. */
const MAX_ATTEMPTS = 3;

const copyBuffer = new Uint8Array(65_536);

/** What the connections of a relay share. */
export interface ConnectionContext {
  readonly epoll: Epoll;
  readonly pipes: PipePool;
  readonly connections: Set<Connection>;
  /** The connections that wait for a backend to accept them. */
  readonly connecting: Set<Connection>;
}

/** A socket, and the direction that starts at it. */
class Side implements Watcher {
  readonly connection: Connection;
  fd: number;
  peer: Side = this;
  /** The events that epoll watches. Undefined until the socket is added there. */
  interest: number | undefined;
  /** Whether nothing more goes from this socket to the peer. */
  hasEnded = false;
  /** Whether the peer has to become writable before more is read. */
  isBlocked = false;
  /** Holds the `buffered` bytes that the peer has not taken yet. */
  pipe: Pipe | undefined;
  buffered = 0;

  constructor(connection: Connection, fd: number) {
    this.connection = connection;
    this.fd = fd;
  }

  onEvents(events: number): void {
    this.connection.onEvents(this, events);
  }
}

export class Connection {
  readonly #context: ConnectionContext;
  readonly #balancer: Balancer;
  readonly #clientAddress: Uint8Array;
  readonly #client: Side;
  readonly #backend: Side;
  readonly #onUnreachable: () => void;
  #target: Target | undefined;
  /** The path of the client's record. */
  #record: string | undefined;
  /** The names of the backends that could not be reached. */
  #failed: string[] | undefined;
  #deadline = 0;
  #state: "connecting" | "open" | "closed" = "connecting";
  /** Whether bytes were lost, in which case the connection must not appear to end normally. */
  #isBroken = false;

  /**
   * @param fd the client's socket, which the connection closes
   * @param onUnreachable called if no backend that was tried has accepted
   */
  constructor(
    context: ConnectionContext,
    balancer: Balancer,
    fd: number,
    address: Uint8Array,
    onUnreachable: () => void,
  ) {
    this.#onUnreachable = onUnreachable;
    this.#context = context;
    this.#balancer = balancer;
    this.#clientAddress = address;
    this.#client = new Side(this, fd);
    this.#backend = new Side(this, -1);
    this.#client.peer = this.#backend;
    this.#backend.peer = this.#client;
  }

  start(): void {
    this.#context.connections.add(this);
    this.#connect();
  }

  /** Tries the next backend if the current one has not answered in time. */
  checkDeadline(now: number): void {
    if (now >= this.#deadline) this.#tryNextBackend();
  }

  /** Closes both sockets with a reset. */
  abort(): void {
    this.#isBroken = true;
    this.#close();
  }

  onEvents(side: Side, events: number): void {
    if (this.#state === "connecting") {
      if (events & EPOLLERR) this.#tryNextBackend();
      else this.#open();
      return;
    }
    const { peer } = side;
    if (peer.isBlocked && events & (EPOLLOUT | EPOLLERR | EPOLLHUP)) this.#flush(peer);
    if (side.hasEnded) {
      if (events & EPOLLERR) this.#fail();
    } else if (!side.isBlocked && events & (EPOLLIN | EPOLLERR | EPOLLHUP)) this.#forward(side);
    this.#settle();
  }

  #connect(): void {
    const now = performance.now();
    const target = this.#balancer.choose(this.#clientAddress, now, this.#failed);
    const fd = target ? backendSocket(target, "tcp", this.#clientAddress) : -1;
    if (!target || fd < 0) return this.#giveUp();
    this.#target = target;
    this.#backend.fd = fd;
    setOption(fd, "noDelay", 1);
    setOption(fd, "urgentInline", 1);
    let code = connectTo(fd, target);
    // A pod on this node has answered already, and a second call says so without a wait in epoll.
    if (code === Errno.EINPROGRESS) code = connectTo(fd, target);
    if (code === 0) return this.#open();
    if (code !== Errno.EALREADY) return this.#tryNextBackend();
    this.#deadline = now + CONNECT_TIMEOUT;
    this.#context.connecting.add(this);
    if (!this.#watch(this.#backend, EPOLLOUT)) this.abort();
  }

  #tryNextBackend(): void {
    this.#context.epoll.close(this.#backend.fd);
    this.#backend.fd = -1;
    this.#backend.interest = undefined;
    this.#failed = [...(this.#failed ?? []), this.#target!.name];
    if (this.#failed.length < MAX_ATTEMPTS) this.#connect();
    else this.#giveUp();
  }

  #giveUp(): void {
    if (this.#failed) this.#onUnreachable();
    this.abort();
  }

  #recordClient(dir: string): void {
    const path = clientRecordPath(
      dir,
      localNameOf(this.#backend.fd),
      portIn(this.#target!.sockaddr),
    );
    if (writeClientRecord(path, ipTextOf(this.#clientAddress))) this.#record = path;
  }

  #open(): void {
    this.#state = "open";
    this.#context.connecting.delete(this);
    const { clientRecordDir } = this.#balancer.frontend;
    if (clientRecordDir) this.#recordClient(clientRecordDir);
    // Most clients have sent their request by now.
    this.#forward(this.#client);
    this.#settle();
  }

  /** Moves what a socket has received to its peer. */
  #forward(from: Side): void {
    const { pipes } = this.#context;
    const pipe = pipes.take();
    if (!pipe) return this.#copy(from);
    const count = libc().splice(from.fd, null, pipe.writeFd, null, PIPE_SIZE, SPLICE_FLAGS);
    if (count > 0) {
      from.pipe = pipe;
      from.buffered = count;
      return this.#flush(from);
    }
    const code = count < 0 ? errno() : 0;
    pipes.release(pipe);
    // A seccomp filter or a small kernel may lack splice(2).
    if (code === Errno.ENOSYS || code === Errno.EPERM) pipes.close();
    // splice(2) stops at urgent data, as if nothing more had arrived.
    else if ((code === 0 || code === Errno.EAGAIN) && isAtUrgentByte(from.fd)) this.#copy(from);
    else this.#onEmptyRead(from, code);
  }

  /** Writes the bytes of a direction's pipe. */
  #flush(from: Side): void {
    const { pipe } = from;
    from.isBlocked = false;
    if (!pipe) return;
    const count = libc().splice(pipe.readFd, null, from.peer.fd, null, from.buffered, SPLICE_FLAGS);
    if (count < 0) return this.#onWriteError(from, errno());
    from.buffered -= count;
    from.isBlocked = from.buffered > 0;
    if (from.isBlocked) return;
    from.pipe = undefined;
    this.#context.pipes.release(pipe);
  }

  /** Forwards without a pipe. What the peer does not take stays in the socket's own buffer. */
  #copy(from: Side): void {
    const count = libc().recv(from.fd, ptr(copyBuffer), copyBuffer.length, MSG_PEEK);
    if (count <= 0) return this.#onEmptyRead(from, count < 0 ? errno() : 0);
    const sent = isAtUrgentByte(from.fd)
      ? libc().send(from.peer.fd, ptr(copyBuffer), 1, MSG_NOSIGNAL | MSG_OOB)
      : libc().send(from.peer.fd, ptr(copyBuffer), count, MSG_NOSIGNAL);
    if (sent < 0) return this.#onWriteError(from, errno());
    libc().recv(from.fd, ptr(copyBuffer), sent, MSG_TRUNC);
    from.isBlocked = sent < count;
  }

  /** @param code the errno, or 0 at the end of the stream */
  #onEmptyRead(from: Side, code: number): void {
    if (code === Errno.EAGAIN || code === Errno.EINTR) return;
    if (code !== 0) return this.#fail();
    from.hasEnded = true;
    if (!from.peer.hasEnded) libc().shutdown(from.peer.fd, SHUT_WR);
  }

  #onWriteError(from: Side, code: number): void {
    from.isBlocked = code === Errno.EAGAIN || code === Errno.EINTR;
    if (from.isBlocked) return;
    // The other direction continues: a server may respond, and close, before it has read a request.
    from.hasEnded = true;
    this.#isBroken = true;
  }

  #fail(): void {
    this.#client.hasEnded = true;
    this.#backend.hasEnded = true;
    this.#isBroken = true;
  }

  /** Closes the connection, or waits for what its directions need next. */
  #settle(): void {
    if (this.#client.hasEnded && this.#backend.hasEnded) return this.#close();
    if (!this.#watchNext(this.#client) || !this.#watchNext(this.#backend)) this.abort();
  }

  #watchNext(side: Side): boolean {
    const reading = side.hasEnded || side.isBlocked ? 0 : EPOLLIN;
    const writing = side.peer.isBlocked ? EPOLLOUT : 0;
    return this.#watch(side, reading | writing || EPOLLET);
  }

  #watch(side: Side, interest: number): boolean {
    const before = side.interest;
    side.interest = interest;
    if (before === undefined) return this.#context.epoll.add(side.fd, interest, side);
    if (before !== interest) this.#context.epoll.modify(side.fd, interest);
    return true;
  }

  #close(): void {
    if (this.#state === "closed") return;
    if (this.#state === "connecting") this.#context.connecting.delete(this);
    this.#state = "closed";
    this.#context.connections.delete(this);
    if (this.#record) removeClientRecord(this.#record);
    this.#closeSide(this.#client);
    this.#closeSide(this.#backend);
  }

  #closeSide({ fd, pipe }: Side): void {
    if (pipe) this.#context.pipes.discard(pipe);
    if (fd < 0) return;
    if (this.#isBroken) resetOnClose(fd);
    this.#context.epoll.close(fd);
  }
}
