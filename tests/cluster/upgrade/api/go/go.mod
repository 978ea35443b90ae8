module breaks

go 1.23.0

// Later versions need a newer Go than Debian 12's backports have.
require golang.org/x/exp v0.0.0-20250620022241-b7579e27df2b

require golang.org/x/tools v0.34.0 // indirect
