// The memory that the udp backend shares with its worker. "Out" is from the TUN device to the
// socket, and "in" is the reverse. It also holds system call structures (msghdr, iovec, sockaddr),
// whose pointers are process addresses.

/** Pages of 64 KiB. Untouched pages use no memory. */
export const PAGES = 1024;

// Control fields by byte offset. They are u32 unless noted, and the backend writes them.
/** 1 asks the worker to stop. */
export const STOP = 0;
/** The offset of the active routing table. */
export const TABLE = 4;
/** The table that the worker reads right now, or 0. */
export const USING = 8;
/** OFFLOAD_* */
export const OFFLOAD = 16;
/** The TUN device's MTU. */
export const MTU = 20;
/** The device's IPv4 address, which is the source of ICMP errors. 0 if it has none. */
export const DEVICE4 = 24;
/**
 * The host's own subnet: first address and mask. Without one nothing matches: the mask is 0, the
 * address 1.
 */
export const OWN4 = 28;
export const OWN4_MASK = 32;
/** The IPv6 equivalents, each as two u64: the upper and the lower half. */
export const DEVICE6 = 40;
export const OWN6 = 56;
export const OWN6_MASK = 72;
/** u64: the memory's base address in the process. */
export const ORIGIN = 88;
/** The worker's array for poll(2). */
export const POLLS = 256;

/** The TUN device uses virtio-net headers, and may deliver GSO packets. */
export const OFFLOAD_HEADER = 1;
/** The socket takes UDP_SEGMENT. */
export const OFFLOAD_SEGMENT = 2;
/** The TUN device supports UDP segmentation offload. */
export const OFFLOAD_DATAGRAMS = 4;

// Counters: u64 by index, first those of "out", then those of "in".
export const COUNTERS = 1024;
export const COUNTERS_BYTES = 256;
export const PACKETS = 0;
export const BYTES = 1;
/** Add the drop reason to get the index. */
export const DROPPED = 2;

// Why a packet is dropped.
/** Not an IP packet, or its lengths are inconsistent. */
export const MALFORMED = 0;
/** The IP header's checksum is wrong. */
export const CHECKSUM = 1;
export const NO_ROUTE = 2;
export const TTL_EXCEEDED = 3;
export const TOO_BIG = 4;
/** The inner source is in no other host's subnet. */
export const UNKNOWN_SOURCE = 5;
/** The inner source is in the subnet of a host other than the sender. */
export const FOREIGN_SOURCE = 6;
/** The inner destination is not in the host's own subnet. */
export const FOREIGN_DESTINATION = 7;
export const TRUNCATED = 8;
export const SEND_FAILED = 9;
export const WRITE_FAILED = 10;

// A routing table's header: u32 fields by byte offset. Array fields hold offsets from the table's
// start. The address ranges are sorted, have no gaps, and start at address 0.
/** An array of u32: each IPv4 range's first address. */
export const STARTS4 = 0;
/** How many ranges there are. */
export const ROUTES4 = 40;
/** An array of i32: each range's next hop index, or -1. */
export const HOPS4 = 4;
/** The first routed IPv4 address, and the distance to the last. */
export const FIRST4 = 8;
export const SPAN4 = 12;
/** That span is divided into buckets of 1 << SHIFT4 addresses. */
export const SHIFT4 = 16;
/**
 * An array of i32: each bucket's next hop, -1 for none, or -2 - r if it spans several ranges from
 * index r.
 */
export const BUCKETS4 = 20;
/** The number of IPv6 ranges. */
export const ROUTES6 = 24;
/** An array of u64 pairs: the upper and lower half of each range's first address. */
export const STARTS6 = 28;
export const HOPS6 = 32;
/** An array of sockaddrs, HOP_BYTES each. */
export const NEXT_HOPS = 36;
export const TABLE_HEADER = 48;
export const HOP_BYTES = 32;
/** In the last word of a next hop: how long its sockaddr is. */
export const NAME_LENGTH = 28;

/** The two routing tables. The backend writes one while the worker reads the other. */
export const TABLES = 32 << 20;
export const TABLE_BYTES = 16 << 20;

// Linux's 64-bit structures. A message is a struct mmsghdr.
export const MESSAGE_BYTES = 64;
export const MESSAGE_NAME = 0;
export const MESSAGE_NAME_LENGTH = 8;
export const MESSAGE_IOVECS = 16;
export const MESSAGE_IOVEC_COUNT = 24;
export const MESSAGE_CONTROL = 32;
export const MESSAGE_CONTROL_LENGTH = 40;
export const MESSAGE_FLAGS = 48;
export const MESSAGE_LENGTH = 56;
/** struct iovec */
export const IOVEC_BYTES = 16;
/** struct virtio_net_hdr */
export const HEADER_BYTES = 10;
/** The maximum size of one read or datagram, including that header. */
export const PACKET_BYTES_MAX = 65_545;

// The work that remains in a batch from the TUN device.
export const NOTHING = 0;
export const MORE_MESSAGES = 1;
export const ONLY_ICMP_ERRORS = 2;

// Each direction has its own area. The offsets below are relative to it.
export const AREA_OUT = 1 << 20;
export const AREA_IN = 16 << 20;
/** Messages for sendmmsg or recvmmsg. */
export const MESSAGES = 0;
/** Each message's cmsg (UDP_SEGMENT or UDP_GRO), CONTROL_BYTES each. */
export const CONTROLS = 0x4000;
export const CONTROL_BYTES = 32;
/** Each message's sockaddr, HOP_BYTES each. */
export const NAMES = 0x6000;
/** The messages' iovecs. */
export const SEND_IOVECS = 0x10000;
/** ICMP errors for the TUN device. */
export const ICMP_ERRORS = 0x20000;
export const ICMP_ERRORS_MAX = 8;
export const ICMP_ERROR_BYTES = 1536;
/**
 * Write records for the TUN device, WRITE_BYTES each: the u32 offset and count of the iovecs, then
 * internal state.
 */
export const WRITES = 0x40000;
export const WRITE_BYTES = 64;
export const WRITES_MAX = 4096;
/** The parts of those packets: u32 offset, u32 length, and u32 index of the next part. */
export const PARTS = 0x80000;
export const PART_BYTES = 16;
/** The writes' iovecs. */
export const WRITE_IOVECS = 0x90000;
/** Where packets are read to. */
export const ARENA = 0x100000;

/** Datagrams that are sent at once. */
export const OUT_MAX = 128;
/** A copy of the headers of the GSO packet that is being segmented, and their maximum size. */
export const GSO_HEADERS = 0x30000;
export const HEADERS_MAX = 256;
/**
 * Segments are written from the arena's start. Packets are read this far into it, which leaves
 * space for the added headers.
 */
export const GSO_HEADROOM = 0x1000;
/**
 * Where a batch's first packet is read to. Packets start at a multiple of 64, their virtio-net
 * headers before them.
 */
export const FIRST_OUT = AREA_OUT + ARENA + GSO_HEADROOM - HEADER_BYTES;
export const OUT_ARENA_BYTES = 0x40000;
/**
 * The packets and sockaddr of a message that is held back for more datagrams, and its maximum size.
 */
export const KEPT = 0xd0000;
export const KEPT_NAME = 0xcf000;
export const KEPT_MAX = 0x4000;
/** The single-datagram messages into which a failed GSO message is split, and their iovecs. */
export const SINGLES = 0xc0000;
export const SINGLE_IOVECS = 0xc4000;

/** The maximum number of messages per recvmmsg. */
export const IN_MESSAGES_MAX = 64;
/** The same limit with UDP GRO. */
export const IN_GRO_MESSAGES_MAX = 16;
export const IN_BUFFER_BYTES = 65_600;
