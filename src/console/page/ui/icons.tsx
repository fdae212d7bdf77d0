/** @jsxImportSource preact */
// Line icons on a 16×16 grid.

const paths = {
  logo: "M8 1.2 14 4.6v6.8L8 14.8 2 11.4V4.6ZM2 4.6 8 8l6-3.4M8 8v6.8",
  menu: "M2 4h12M2 8h12M2 12h12",
  search: "M7 2.5a4.5 4.5 0 1 0 0 9 4.5 4.5 0 0 0 0-9ZM10.3 10.3 14 14",
  Overview: "M2 2.5h5v6H2ZM9.5 2.5H14v3H9.5ZM9.5 8H14v5.5H9.5ZM2 11h5v2.5H2Z",
  Applications: "M1.5 6h4v4h-4ZM10.5 2h4v4h-4ZM10.5 10h4v4h-4ZM5.5 8H8M10.5 4H8v8h2.5",
  History: "M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2ZM8 4.8V8l2.2 1.6",
  Cluster: "M2 2.5h12v4.5H2ZM2 9h12v4.5H2ZM4.5 4.75h.1M4.5 11.25h.1",
  Workloads: "M8 2l6 3-6 3-6-3ZM2 8l6 3 6-3M2 11l6 3 6-3",
  Networking: "M6 2h4v3.5H6ZM1.5 10.5h4V14h-4ZM10.5 10.5h4V14h-4ZM8 5.5V8M3.5 10.5V8h9v2.5",
  Configuration: "M2 4h12M2 8h12M2 12h12M5 2.5v3M11 6.5v3M7 10.5v3",
  Storage: "M2.5 4c0-2.6 11-2.6 11 0s-11 2.6-11 0v8c0 2.6 11 2.6 11 0V4M2.5 8c0 2.6 11 2.6 11 0",
  "Access control": "M3 7h10v7H3ZM5.3 7V4.7a2.7 2.7 0 0 1 5.4 0V7",
  "Custom resources": "M2 2h5v5H2ZM2 9.5h5V14H2ZM9.5 9.5H14V14H9.5ZM11.75 2v5M9.25 4.5h5",
  Other: "M2.5 7.5h1v1h-1ZM7.5 7.5h1v1h-1ZM12.5 7.5h1v1h-1Z",
} as const;

export const Icon = ({ name }: { name: keyof typeof paths }) => (
  <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
    <path d={paths[name]} />
  </svg>
);
