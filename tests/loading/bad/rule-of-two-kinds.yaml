windows:
  deny:
    - weekly: {days: Mon, from: "09:00", to: "17:00"}  # ! windows.deny[0] | write exactly one of weekly, monthly, dates and holidays
      holidays: {country: DE}
    - {name: nothing}  # ! windows.deny[1] | write exactly one of weekly, monthly, dates and holidays
policies: []
