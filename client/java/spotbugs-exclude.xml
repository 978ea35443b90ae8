<?xml version="1.0" encoding="UTF-8"?>
<FindBugsFilter>
  <!-- The internal packages are not exported, and share their state on purpose. -->
  <Match>
    <Package name="~loquet\.internal\..*"/>
    <Bug pattern="EI_EXPOSE_REP,EI_EXPOSE_REP2"/>
  </Match>
  <!-- The driver's mutex guards the core. Only the volatile fields of a lease are read without it. -->
  <Match>
    <Class name="loquet.internal.core.Lease"/>
    <Bug pattern="AT_NONATOMIC_64BIT_PRIMITIVE,AT_STALE_THREAD_WRITE_OF_PRIMITIVE"/>
  </Match>
</FindBugsFilter>
