module loquet

go 1.21
